package peer

// Route is how a broker reaches one listener of the others. It supplies the options that do
// not depend on a connection's purpose, so that none omits the identity check (invariant 4).
type Route struct {
	Cluster Cluster
	// Address returns a broker's current host:port, or false if it is unknown.
	Address func(broker int32) (string, bool)
	Dialer  Dialer
}

// To returns a new Conn to a broker. It sets the Cluster, Broker and Dialer of o, and the
// Address unless o has one.
func (r Route) To(broker int32, o Options) *Conn {
	o.Cluster = r.Cluster
	o.Broker = broker
	o.Dialer = r.Dialer
	if o.Address == nil {
		o.Address = func() (string, bool) { return r.Address(broker) }
	}
	return New(o)
}

// FixedAddress returns an Options.Address that never changes.
func FixedAddress(address string) func() (string, bool) {
	return func() (string, bool) { return address, true }
}
