package membership

import (
	"context"
	"errors"
	"time"

	"barnabas/internal/config"
	"barnabas/internal/sys/pacing"
	"barnabas/internal/zk/jute"
	"barnabas/internal/zk/znode"
)

// minISRRetry is the delay after a failure to update the registration.
const minISRRetry = time.Second

// MinISRChanged reports that Options.MinISR or Options.UsesMinISR may have changed. It does not block.
func (m *Member) MinISRChanged() {
	m.minISRChanged.Wake()
}

// TrackMinISR keeps znode.Broker.MinISR current until ctx ends.
func (m *Member) TrackMinISR(ctx context.Context) {
	inUse, cancel := m.zk.Subscribe(znode.EligibilityPath)
	defer cancel()
	if m.minISR.Load() == 0 {
		m.MinISRChanged() // the watch may have fired already
	}
	for published := m.minISR.Load(); ; {
		select {
		case <-m.minISRChanged:
		case <-inUse:
		case <-ctx.Done():
			return
		}
		err := m.refreshMinISR(ctx)
		if value := m.minISR.Load(); err == nil && value != published {
			if err = m.Readvertise(ctx); err == nil {
				published = value
			}
		}
		if err != nil {
			m.log.Debug("publishing min.insync.replicas failed; retrying", "err", err)
			pacing.Sleep(ctx, minISRRetry)
			m.MinISRChanged()
		}
	}
}

// refreshMinISR decides on znode.Broker.MinISR. Until this broker or another has a use for it, the
// registration stays as Kafka's. A leader that writes its ISR itself takes no part.
func (m *Member) refreshMinISR(ctx context.Context) error {
	if m.o.MinISR == nil || m.o.Config.IBP() < config.V2_7IV2 {
		return nil
	}
	if used := m.minISR.Load() > 0 || m.o.UsesMinISR(); !used {
		err := m.zk.Retry(ctx, func() (err error) {
			_, used, err = m.zk.ExistsW(ctx, znode.EligibilityPath)
			return err
		})
		if !used {
			return err
		}
	}
	m.minISR.Store(m.o.MinISR())
	return nil
}

// readEligibility returns a function that lists the eligible replicas of a state that was read before.
func (m *Member) readEligibility(ctx context.Context) (func(znode.PartitionState) []int32, error) {
	// In this order, an election in between does not make an unbroken run look broken.
	nodes, err := m.zk.GetMany(ctx, []string{znode.ControllerEpochPath, znode.EligibilityPath}, false)
	if err != nil {
		return nil, err
	}
	if err := nodes[1].Err; err != nil && !errors.Is(err, jute.ErrNoNode) {
		return nil, err
	}
	epoch, _ := znode.DecodeControllerEpoch(nodes[0].Data) // without it, no controller is elected
	run := znode.DecodeEligibility(nodes[1].Data)
	return func(s znode.PartitionState) []int32 { return run.Eligible(s, epoch) }, nil
}
