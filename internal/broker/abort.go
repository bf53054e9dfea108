package broker

// Abort ends the broker's goroutines without a controlled shutdown, in place of
// Stop. To simulate a crash, first make its FS and connections fail: then it
// cannot flush its logs or close its ZooKeeper session either.
func (b *Broker) Abort() {
	_ = b.closeAll(false) // errors are expected from a disconnected FS
}
