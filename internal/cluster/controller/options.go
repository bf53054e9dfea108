package controller

import (
	"context"
	"log/slog"
	"time"

	"barnabas/internal/config"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/zk/zookeeper"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Target is the controller's client for one broker. A call returns when the broker has
// responded; after an error, the same request is resent. Requests already have their
// version, which follows the inter-broker protocol version without negotiation. They
// are shared between brokers, so an implementation must not modify them or anything
// they point to. It must return soon after its context is done, and must not block on
// the Controller, which may be waiting for it.
type Target interface {
	LeaderAndISR(context.Context, *kmsg.LeaderAndISRRequest) (*kmsg.LeaderAndISRResponse, error)
	UpdateMetadata(context.Context, *kmsg.UpdateMetadataRequest) (*kmsg.UpdateMetadataResponse, error)
	StopReplica(context.Context, *kmsg.StopReplicaRequest) (*kmsg.StopReplicaResponse, error)
}

// Endpoint is a listener in a broker's registration.
type Endpoint struct {
	Listener         string
	SecurityProtocol string // PLAINTEXT, SSL, SASL_PLAINTEXT or SASL_SSL
	Host             string
	Port             int32
}

// Options configure a Controller. Fields are required unless marked optional.
type Options struct {
	BrokerID int32
	IBP      config.IBP

	// ZooKeeper is the broker's session. The caller reads its events and forwards them
	// with Controller.Event.
	ZooKeeper *zookeeper.Client

	// InterBrokerListener is the listener whose endpoints go into the live
	// leaders of LeaderAndIsr.
	InterBrokerListener string

	// Targets returns the client for a broker that has registered. The broker with
	// BrokerID is this process.
	Targets func(brokerID int32, endpoints []Endpoint) Target

	// Identify, optional, reports whether the broker at the endpoints is Barnabas. It is
	// retried after an error, and never called for this broker.
	Identify func(ctx context.Context, brokerID int32, endpoints []Endpoint) (bool, error)

	DeleteTopicEnable      bool             // delete.topic.enable
	UncleanElectionEnable  bool             // unclean.leader.election.enable at start
	AutoRebalanceEnable    bool             // auto.leader.rebalance.enable
	ImbalancePercentage    int              // leader.imbalance.per.broker.percentage
	ImbalanceCheckInterval time.Duration    // leader.imbalance.check.interval.seconds
	MajorityWait           *time.Duration   // majority.leader.election.wait.ms; optional
	Quorum                 bool             // process.roles is set
	Now                    func() time.Time // optional
	NewTopicID             func() wire.UUID // optional: wire.NewUUID
	Logger                 *slog.Logger     // optional
	MaxOps, MaxBytes       int              // optional: bounds of one transaction, 400 and 512 KiB
}

func (o *Options) fill() {
	if o.Now == nil {
		o.Now = time.Now
	}
	if o.NewTopicID == nil {
		o.NewTopicID = wire.NewUUID
	}
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
	if o.MaxOps <= 0 {
		o.MaxOps = 400
	}
	if o.MaxBytes <= 0 {
		o.MaxBytes = 512 << 10
	}
}
