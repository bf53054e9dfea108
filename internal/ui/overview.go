package ui

import (
	"cmp"
	"errors"
	"maps"
	"math"
	"net"
	"slices"
	"sync"
	"time"

	"barnabas/internal/cluster/balance"
	"barnabas/internal/cluster/voters"
	"barnabas/internal/diagnosis"
	"barnabas/internal/operation/topics"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/tool/cli"
	"barnabas/internal/tool/diagnose"
	"barnabas/internal/zk/znode"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// maxExplained is the number of stuck topics on the overview. Each costs a request to every broker.
const maxExplained = 5

// health counts partitions.
type health struct {
	Partitions      int `json:"partitions"`
	Offline         int `json:"offline"`
	UnderReplicated int `json:"underReplicated"`
	UnderMinISR     int `json:"underMinIsr"`
	Reassigning     int `json:"reassigning"`
}

func (h *health) add(t topicMetadata, moving reassignments, minISR map[string]int) {
	for _, p := range topics.Partitions(t, moving) {
		h.Partitions++
		if p.Reassigning {
			h.Reassigning++
		}
		if p.Leader < 0 {
			h.Offline++
		} else if p.UnderReplicated() {
			h.UnderReplicated++
			if p.UnderMinISR(minISR[*t.Topic]) {
				h.UnderMinISR++
			}
		}
	}
}

func (h health) severity() int64 {
	return int64(8*min(h.Offline, 1) + 4*min(h.UnderMinISR, 1) + 2*min(h.UnderReplicated, 1) + min(h.Reassigning, 1))
}

type brokerRow struct {
	ID          int32   `json:"id"`
	Address     string  `json:"address"`
	Rack        *string `json:"rack"`
	State       string  `json:"state"` // Up, Unreachable (but registered), or Down
	Software    string  `json:"software"`
	Leaders     int     `json:"leaders"`
	Replicas    int     `json:"replicas"`
	OfflineDirs int     `json:"offlineDirs"`
	Damaged     int     `json:"damaged"` // replicas that await repair
	Release     string  `json:"release"`

	Disks []balance.Dir `json:"disks"`
}

type stuckTopic struct {
	health
	Name     string   `json:"name"`
	Deleting bool     `json:"deleting"`
	Reasons  []string `json:"reasons"`

	internal bool
}

type overview struct {
	health
	verdict
	ClusterID  *string       `json:"clusterId"`
	Controller int32         `json:"controller"`
	Topics     int           `json:"topics"` // as the Topics page lists them
	Internal   int           `json:"internalTopics"`
	Brokers    []*brokerRow  `json:"brokers"`
	Stuck      []*stuckTopic `json:"stuck"`
	StuckTotal int           `json:"stuckTotal"`
	Quorum     *quorumState  `json:"quorum"`
}

func getOverview(r *request) (any, error) {
	meta, err := r.metadata()
	if err != nil {
		return nil, err
	}
	o := overview{ClusterID: meta.ClusterID, Controller: meta.ControllerID, Brokers: brokerRows(meta)}
	var wg sync.WaitGroup
	var deleting []string
	wg.Go(func() { inParallel(o.Brokers, func(_ int, b *brokerRow) { r.probe(b) }) })
	var report *diagnosis.Report
	var verdictErr error
	wg.Go(func() { o.verdict, report, verdictErr = r.verdict() })
	wg.Go(func() { deleting = r.pendingDeletions() })
	moving, err := r.reassignments()
	minISR := r.minISR(meta.Topics...)
	wg.Wait()
	if verdictErr != nil {
		return nil, verdictErr
	}
	if !report.Node(o.Controller).Responds { // brokers remember it for as long as no other can be elected
		o.Controller = -1
	}
	if cause := report.QuorumOutage(); cause != "" { // asking again would wait for a leader again
		o.Quorum = &quorumState{Members: []voters.Member{}, Problem: cause}
	} else if i := slices.IndexFunc(o.Brokers, func(b *brokerRow) bool { return b.State == "Up" }); i >= 0 {
		o.Quorum = r.quorum(o.Brokers[i].ID)
	}
	for _, b := range o.Brokers {
		b.Release = report.Node(b.ID).Release
		b.Disks = array(b.Disks)
	}
	for _, name := range deleting {
		o.Stuck = append(o.Stuck, &stuckTopic{Name: name, Deleting: true})
	}
	for _, t := range meta.Topics {
		if o.add(t, moving, minISR); t.IsInternal {
			o.Internal++
		} else {
			o.Topics++
		}
		var h health
		if h.add(t, moving, minISR); h.severity() > 0 && !slices.Contains(deleting, *t.Topic) {
			o.Stuck = append(o.Stuck, &stuckTopic{health: h, Name: *t.Topic, internal: t.IsInternal})
		}
	}
	slices.SortFunc(o.Stuck, func(a, b *stuckTopic) int {
		switch { // the topics that people know come first
		case a.internal && !b.internal:
			return 1
		case b.internal && !a.internal:
			return -1
		}
		return cmp.Or(cmp.Compare(b.severity(), a.severity()), cmp.Compare(a.Name, b.Name))
	})
	o.StuckTotal, o.Stuck = len(o.Stuck), array(o.Stuck[:min(len(o.Stuck), maxExplained)])
	inParallel(o.Stuck, func(_ int, t *stuckTopic) {
		if errors.Is(err, kerr.ClusterAuthorizationFailed) {
			t.Reasons = []string{"The reasons need Describe on the cluster."}
		} else {
			t.Reasons = r.why(t.Name)
		}
	})
	return o, nil
}

// brokerRows lists the registered brokers, and those that only assignments still name.
func brokerRows(meta *kmsg.MetadataResponse) []*brokerRow {
	rows := map[int32]*brokerRow{}
	for _, b := range meta.Brokers {
		rows[b.NodeID] = &brokerRow{ID: b.NodeID, Address: net.JoinHostPort(b.Host, cli.Itoa(b.Port)), Rack: b.Rack, State: "Unreachable"}
	}
	for _, t := range meta.Topics {
		for _, p := range t.Partitions {
			for _, id := range p.Replicas {
				if rows[id] == nil {
					rows[id] = &brokerRow{ID: id, State: "Down"}
				}
				rows[id].Replicas++
				if id == p.Leader {
					rows[id].Leaders++
				}
			}
		}
	}
	return array(slices.SortedFunc(maps.Values(rows), func(a, b *brokerRow) int { return cmp.Compare(a.ID, b.ID) }))
}

// probe contacts a broker, which reveals a crash before its ZooKeeper session expires.
func (r *request) probe(b *brokerRow) {
	if b.Address == "" {
		return
	}
	r, cancel := r.detail()
	defer cancel()
	versions := kmsg.NewPtrApiVersionsRequest() // its default node id names no destination
	versions.ClientSoftwareName, versions.ClientSoftwareVersion = wire.SoftwareName, "ui"
	resp, err := r.kafka.Broker(int(b.ID)).RetriableRequest(r.ctx, versions)
	if err != nil {
		return
	}
	b.State, b.Software = "Up", "Apache Kafka"
	resp.(*kmsg.ApiVersionsResponse).UnknownTags.Each(func(tag uint32, _ []byte) {
		if tag == wire.ExtensionTag {
			b.Software = "Barnabas"
		}
	})
	dirs, _ := r.logDirs(b.ID, []kmsg.DescribeLogDirsRequestTopic{}) // the broker's page shows the error
	for _, dir := range dirs {
		disk := balance.Dir{Path: dir.Dir, Offline: dir.ErrorCode != 0}
		if dir.TotalBytes > 0 {
			disk.Total = max(dir.TotalBytes-wire.ReservedIn(&dir.UnknownTags), dir.UsableBytes)
			disk.Usable = dir.UsableBytes
		}
		b.Disks = append(b.Disks, disk)
		if dir.ErrorCode != 0 {
			b.OfflineDirs++
		}
		if i := wire.IntegrityIn(&dir.UnknownTags); i != nil {
			b.Damaged += i.Damaged
		}
	}
}

// pendingDeletions returns nothing without ZooKeeper; Metadata omits such topics.
func (r *request) pendingDeletions() (topics []string) {
	r, cancel := r.detail()
	defer cancel()
	_ = r.withZooKeeper(func(zk *ensemble) (err error) {
		topics, err = zk.children(r.ctx, znode.DeleteTopics)
		return err
	})
	return topics
}

func (r *request) why(topic string) []string {
	r, cancel := r.detail()
	defer cancel()
	reasons, err := diagnose.Why(r.ctx, r.admin, r.kafka, topic)
	if err != nil {
		return []string{"The topic's state could not be checked: " + cli.ErrorText(err)}
	}
	return reasons
}

// getTotals returns each topic's sums of end offsets and of leader log sizes. The
// browser derives throughput from successive responses.
func getTotals(r *request) (any, error) {
	meta, err := r.metadata()
	if err != nil {
		return nil, err
	}
	now := time.Now()
	ends, sizes := r.offsets(latest, meta.Topics...), r.sizes(meta.Topics...)
	topics, brokers := map[string][2]int64{}, map[int32]int64{}
	for _, t := range meta.Topics {
		topics[*t.Topic] = [2]int64{
			sumPartitions(t, func(id replicaID) int64 { return lookup(ends, id.partitionID) }),
			sumPartitions(t, func(id replicaID) int64 { return lookup(sizes, id) }),
		}
	}
	for id, size := range sizes {
		brokers[id.broker] += size
	}
	return map[string]any{"time": now.UnixMilli(), "topics": topics, "brokers": brokers}, nil
}

func getLogDirs(r *request) (any, error) {
	id, err := r.integer("broker")
	if err != nil || id < 0 || id > math.MaxInt32 {
		return nil, invalid("%q is not a broker id.", r.query.Get("broker"))
	}
	dirs, err := r.logDirs(int32(id), nil)
	if err != nil {
		return nil, r.brokerError(r.query.Get("broker"), err)
	}
	type row struct {
		Path     string `json:"path"`
		Online   bool   `json:"online"`
		Replicas int    `json:"replicas"`
		Size     int64  `json:"size"`
		Free     int64  `json:"free"`
		Capacity int64  `json:"capacity"`

		Integrity *wire.Integrity `json:"integrity,omitempty"` // Kafka reports none
	}
	rows := make([]row, len(dirs))
	for i, dir := range dirs {
		rows[i] = row{Path: dir.Dir, Online: dir.ErrorCode == 0, Free: dir.UsableBytes, Capacity: dir.TotalBytes - wire.ReservedIn(&dir.UnknownTags), Integrity: wire.IntegrityIn(&dir.UnknownTags)}
		for _, t := range dir.Topics {
			for _, p := range t.Partitions {
				rows[i].Replicas++
				rows[i].Size += p.Size
			}
		}
	}
	return rows, nil
}
