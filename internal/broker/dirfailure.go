package broker

// reportDirFailure notifies the controller, which then queries every replica here and
// elects other leaders for the offline ones (KIP-112). It does not block.
func (b *Broker) reportDirFailure() {
	if b.ctx.Err() != nil {
		return
	}
	b.running.Go(func() { b.member.ReportLogDirFailure(b.ctx) })
}
