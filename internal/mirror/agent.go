package mirror

import (
	"sync"
	"sync/atomic"

	"barnabas/internal/mirror/state"
	"barnabas/internal/protocol/command"
	"barnabas/internal/replica"
	"barnabas/internal/sys/wakeup"
)

// Agent is each broker's part in the links. It copies into the partitions that the broker leads, keeps clients
// from writing to them, and serves the requests of the controller's [Manager]. It never writes the state.
type Agent struct {
	*view
	runners *runners

	review       wakeup.Signal // wakes reviewSetAside
	largeReaders atomic.Int64  // the workers that share the budget of readSize
	// rewindFailures has, by wire.TopicPartition, why this leader last failed to go back. serveRewind writes it.
	rewindFailures sync.Map
}

// register adds the commands that any broker serves, for the controller and for other clusters.
func (a *Agent) register(commands command.Handlers) {
	command.HandleWithCaller(commands, originsCommand, a.origins)
	command.Handle(commands, copiedACLsCommand, a.serveCopiedACLs)
	command.Handle(commands, checkCommand, a.serveCheck)
	command.Handle(commands, reportCommand, a.serveReport)
	command.Handle(commands, finishCommand, a.serveFinish)
	command.Handle(commands, commitCommand, a.serveCommit)
	command.Handle(commands, defaultsCommand, a.serveDefaults)
	command.Handle(commands, clampCommand, a.serveClamp)
	command.Handle(commands, evictCommand, a.serveEvict)
	command.Handle(commands, unloadCommand, a.serveUnload)
	command.Handle(commands, boundsCommand, a.serveBounds)
	command.Handle(commands, writesCommand, a.serveWrites)
	command.Handle(commands, abortCommand, a.serveAbort)
	command.Handle(commands, linkedGroupsCommand, a.serveLinkedGroups)
	command.Handle(commands, linkedSharesCommand, a.serveLinkedShares)
	command.Handle(commands, editCommand, a.serveEdits)
	command.Handle(commands, releaseCommand, a.serveRelease)
	command.Handle(commands, rewindCommand, a.serveRewind)
	command.Handle(commands, recommitCommand, a.serveRecommit)
}

// RoleChanged makes the link of a mirrored partition assign its workers again, since this broker may have
// gained or lost the leadership. It implements replica.Options.RoleChanged.
func (a *Agent) RoleChanged(p *replica.Partition) {
	if t, mirrored := a.state().Topics[p.Topic]; mirrored {
		if r := a.runners.get(t.LinkID); r != nil {
			r.reassign.Wake()
		}
	}
}

// WriteMode returns Mirrored for a partition that a link is copying, and Frozen if its topic is paused, is
// finishing or has a malformed znode. All others are Writable. It implements replica.Options.WriteMode.
func (a *Agent) WriteMode(p *replica.Partition) replica.WriteMode {
	current := a.state()
	if len(current.Topics) == 0 {
		return replica.Writable
	}
	switch t, mirrored := current.Topics[p.Topic]; {
	case !mirrored || t.State == Finished:
		return replica.Writable
	case t.State == "": // malformed
		return replica.Frozen
	case t.ID != state.TopicID(p.Log().TopicID()):
		return replica.Writable
	case current.StateOf(t) == Mirroring:
		return replica.Mirrored
	}
	return replica.Frozen
}

// led returns the partitions of a topic that this broker leads.
func (a *Agent) led(name string, t state.TopicNode) (led []replica.Mirror) {
	hosted := a.o.Broker.Replicas.Topic([]byte(name))
	if hosted == nil {
		return nil
	}
	for index := range a.partitionCount(name, t) {
		if p := hosted.Partition(index); p != nil {
			if v := p.View(); v.Role == replica.Leader && state.TopicID(p.Log().TopicID()) == t.ID {
				led = append(led, replica.Mirror{Partition: p, Epoch: v.LeaderEpoch})
			}
		}
	}
	return led
}
