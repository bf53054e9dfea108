package broker

// tellOfDirFailure has the controller ask for the state of every replica here,
// and so find leaders elsewhere for those that are gone (KIP-112). It returns at
// once.
func (b *Broker) tellOfDirFailure() {
	if b.ctx.Err() != nil {
		return
	}
	b.running.Go(func() { b.member.ReportLogDirFailure(b.ctx) })
}
