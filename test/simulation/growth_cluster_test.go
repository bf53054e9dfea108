package simulation

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"net"
	"net/http"
	"strings"
	"time"

	"barnabas/internal/protocol/wire"
	"barnabas/internal/ui"
	"barnabas/internal/zk/znode"
	"barnabas/internal/zk/zookeeper"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// This file fills the clusters of the test of growth, and has the operations that it measures.

// These names exist at every size, so the table's operations can use them.
const (
	measuredTopic = "orders"  // has the partitions
	measuredGroup = "billing" // has the members, and reads measuredTopic
	emptyGroup    = "paused"  // has offsets in measuredTopic
	otherTopic    = "other"   // the other groups read it
	movedTopic    = "moved"
)

func configureForGrowth(id host, properties map[string]string) {
	maps.Copy(properties, map[string]string{
		"authorizer.class.name":                        "kafka.security.authorizer.AclAuthorizer",
		"super.users":                                  "User:ANONYMOUS",
		"group.coordinator.rebalance.protocols":        "classic,share",
		"group.initial.rebalance.delay.ms":             "300",
		"default.replication.factor":                   "3",
		"offsets.topic.num.partitions":                 "1",
		"transaction.state.log.num.partitions":         "1",
		"share.coordinator.state.topic.num.partitions": "1",
	})
	if id == 1 {
		properties["http.listen"] = id.addr(metricsPort).String()
	}
}

// populate creates all but the brokers and the bulk of the topics, whose creation is measured.
func (s site) populate(n sizes) error {
	for _, step := range []func() error{
		func() error {
			return s.createAll(pinnedTopic(measuredTopic, n[byPartitions]), pinnedTopic(otherTopic, 1), pinnedTopic(movedTopic, 1))
		},
		func() error {
			return s.await(func() error { return s.writable(wire.TopicPartition{Topic: measuredTopic}) })
		},
		func() error { return s.createGroups(n) },
		func() error { return s.joinMembers(n[byMembers]) },
		func() error { return s.createUsers(n[byUsers]) },
		func() error { return s.createACLs(n[byACLs]) },
		func() error { return runCommand("share-groups create workers --topic "+otherTopic)(s, n) },
		func() error {
			return s.await(func() error {
				if s.initProducer(new("payments")) == nil {
					return errors.New("InitProducerId fails")
				}
				return s.w.inSyncWithout()
			})
		},
	} {
		if err := step(); err != nil {
			return err
		}
	}
	return nil
}

// pinnedTopic has its replicas on brokers 1 to 4, so that a broker's share does not shrink as brokers are added.
func pinnedTopic(name string, partitions int) kmsg.CreateTopicsRequestTopic {
	topic := newTopic(name, -1)
	topic.ReplicationFactor = -1
	for p := range int32(partitions) {
		topic.ReplicaAssignment = append(topic.ReplicaAssignment,
			kmsg.CreateTopicsRequestTopicReplicaAssignment{Partition: p, Replicas: []int32{1 + p%4, 1 + (p+1)%4, 1 + (p+2)%4}})
	}
	return topic
}

// createGroups gives the other groups an offset and a member each.
func (s site) createGroups(n sizes) error {
	if err := cmp.Or(s.commitStart(measuredGroup, measuredTopic, n[byPartitions]), s.commitStart(emptyGroup, measuredTopic, n[byPartitions])); err != nil {
		return err
	}
	return s.inParallel(n[byGroups], "group", func(c *client, _ int) error {
		defer c.close()
		if err := (site{client: c}).commitStart(c.name, otherTopic, 1); err != nil {
			return err
		}
		return c.joinOnce(c.name, otherTopic, 1)
	})
}

// commitStart commits offset 0 in each partition of a topic.
func (s site) commitStart(group, topic string, partitions int) error {
	offsets := kmsg.OffsetCommitRequestTopic{Topic: topic}
	for p := range int32(partitions) {
		offsets.Partitions = append(offsets.Partitions, kmsg.OffsetCommitRequestTopicPartition{Partition: p, LeaderEpoch: -1})
	}
	request := &kmsg.OffsetCommitRequest{Version: 8, Group: group, Generation: -1, Topics: []kmsg.OffsetCommitRequestTopic{offsets}}

	return s.await(func() error {
		_, code := coordinate(s.client, groupCoordinator, group, request, func(r *kmsg.OffsetCommitResponse) int16 { return r.Topics[0].Partitions[0].ErrorCode })
		return code.Err()
	})
}

// joinMembers fills measuredGroup. The members keep their connections.
func (s site) joinMembers(members int) error {
	return s.inParallel(members, "member", func(c *client, _ int) error {
		context.AfterFunc(s.ctx, c.close)
		return c.joinOnce(measuredGroup, measuredTopic, members)
	})
}

// joinOnce fails unless the group settles with all its members in one generation.
// The member's session outlasts the test without heartbeats.
func (c *client) joinOnce(group, topic string, members int) error {
	subscription := kmsg.ConsumerMemberMetadata{Topics: []string{topic}}
	join := &kmsg.JoinGroupRequest{Version: 3, Group: group, SessionTimeoutMillis: 1_800_000, RebalanceTimeoutMillis: 3000,
		ProtocolType: "consumer", Protocols: []kmsg.JoinGroupRequestProtocol{{Name: "range", Metadata: subscription.AppendTo(nil)}}}
	joined, code := coordinate(c, groupCoordinator, group, join, func(r *kmsg.JoinGroupResponse) int16 { return r.ErrorCode })
	if code != wire.None {
		return fmt.Errorf("join group %s: %w", group, code)
	}

	request := &kmsg.SyncGroupRequest{Version: 3, Group: group, Generation: joined.Generation, MemberID: joined.MemberID}
	if joined.LeaderID == joined.MemberID {
		if len(joined.Members) != members {
			return fmt.Errorf("group %s has %d members, want %d", group, len(joined.Members), members)
		}
		assignment := kmsg.ConsumerMemberAssignment{Topics: []kmsg.ConsumerMemberAssignmentTopic{{Topic: topic, Partitions: []int32{0}}}}
		request.GroupAssignment = []kmsg.SyncGroupRequestGroupAssignment{{MemberID: joined.MemberID, MemberAssignment: assignment.AppendTo(nil)}}
	}
	_, code = coordinate(c, groupCoordinator, group, request, func(r *kmsg.SyncGroupResponse) int16 { return r.ErrorCode })
	return code.Err()
}

// createUsers gives each user a password and a quota.
func (s site) createUsers(users int) error {
	passwords, quotas := &kmsg.AlterUserSCRAMCredentialsRequest{}, &kmsg.AlterClientQuotasRequest{Version: 1}
	for i := range users {
		name := fmt.Sprintf("user-%04d", i)
		passwords.Upsertions = append(passwords.Upsertions, kmsg.AlterUserSCRAMCredentialsRequestUpsertion{
			Name: name, Mechanism: 1, Iterations: 4096, Salt: []byte(name), SaltedPassword: make([]byte, 32)})
		quotas.Entries = append(quotas.Entries, kmsg.AlterClientQuotasRequestEntry{
			Entity: []kmsg.AlterClientQuotasRequestEntryEntity{{Type: "user", Name: &name}},
			Ops:    []kmsg.AlterClientQuotasRequestEntryOp{{Key: "producer_byte_rate", Value: 1 << 20}}})
	}

	stored, err := askController[*kmsg.AlterUserSCRAMCredentialsResponse](s, passwords)
	if err != nil {
		return err
	}
	for _, r := range stored.Results {
		err = cmp.Or(err, wire.Code(r.ErrorCode).Err())
	}
	if err != nil {
		return fmt.Errorf("set a password: %w", err)
	}

	limited, err := askController[*kmsg.AlterClientQuotasResponse](s, quotas)
	if err != nil {
		return err
	}
	for _, r := range limited.Entries {
		if r.ErrorCode != 0 {
			return fmt.Errorf("set a quota: %w", wire.Code(r.ErrorCode))
		}
	}
	return nil
}

// createACLs gives each ACL a resource of its own, and so a znode.
func (s site) createACLs(acls int) error {
	request := &kmsg.CreateACLsRequest{Version: 3}
	for i := range acls {
		request.Creations = append(request.Creations, kmsg.CreateACLsRequestCreation{
			ResourceType: kmsg.ACLResourceTypeTopic, ResourceName: fmt.Sprintf("resource-%04d", i), ResourcePatternType: kmsg.ACLResourcePatternTypeLiteral,
			Principal: "User:reader", Host: "*", Operation: kmsg.ACLOperationRead, PermissionType: kmsg.ACLPermissionTypeAllow})
	}

	response, err := askController[*kmsg.CreateACLsResponse](s, request)
	if err != nil {
		return err
	}
	for _, r := range response.Results {
		if r.ErrorCode != 0 {
			return fmt.Errorf("create an ACL: %w", wire.Code(r.ErrorCode))
		}
	}
	return nil
}

// A step is what an operation does to a cluster of some sizes.
type step func(site, sizes) error

func createManyTopics(s site, n sizes) error {
	var topics []kmsg.CreateTopicsRequestTopic
	for i := range n[byTopics] {
		topics = append(topics, pinnedTopic(fmt.Sprintf("topic-%04d", i), 1))
	}
	if err := s.createAll(topics...); err != nil {
		return err
	}
	return s.await(func() error { return s.w.inSyncWithout() })
}

// idle lasts long enough for the work that brokers do once a minute, except among many brokers, whose probes cost too much.
func idle(s site, n sizes) error {
	if n[byBrokers] > leastSizes[byBrokers] {
		wait(s.ctx, sessionTimeout)
	} else {
		wait(s.ctx, time.Minute)
	}
	return nil
}

func stopBroker(id int32) step {
	return func(s site, _ sizes) error {
		s.w.shutDown(s.w.machines[id-1])
		return s.await(func() error { return s.w.inSyncWithout(id) })
	}
}

// killBroker lets the others notice the death one by one. Their timers share a clock here, so
// they would all report it at the same instant, and each would read all reports only once.
func killBroker(id int32) step {
	const spread = 200 * time.Millisecond
	return func(s site, _ sizes) error {
		victim, detours := s.w.machines[id-1], map[[2]host]time.Duration{}
		for i, m := range s.w.machines {
			detours[[2]host{m.host, victim.host}] = spread * time.Duration(i) / time.Duration(len(s.w.machines))
		}
		s.w.net.setDetours(detours)

		s.w.mu.Lock()
		victim.gone = true
		victim.process.exitLocked(0)
		s.w.mu.Unlock()
		return s.await(func() error { return s.w.inSyncWithout(id) })
	}
}

func awaitExpiry(id int32) step {
	return func(s site, _ sizes) error {
		return s.await(func() error {
			if s.w.tree.node(znode.BrokerPath(id)) != nil {
				return fmt.Errorf("broker %d is still registered", id)
			}
			return nil
		})
	}
}

func startBroker(id int32) step {
	return func(s site, _ sizes) error {
		s.w.net.setDetours(nil)
		s.w.startUp(s.w.machines[id-1])
		return s.await(func() error { return s.w.inSyncWithout() })
	}
}

func (n *network) setDetours(detours map[[2]host]time.Duration) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.detours = detours
}

func runCommand(line string) step {
	return func(s site, _ sizes) error {
		if output, err := s.barnabas(strings.Fields(line)); err != nil {
			return fmt.Errorf("%w\n%.2000s", err, output)
		}
		return nil
	}
}

func scrape(s site, _ sizes) error {
	return s.get("http://" + host(1).addr(metricsPort).String() + "/metrics")
}

// openPage starts a UI for each request, so that none profits from what an earlier one has cached.
func openPage(path string) step {
	return func(s site, _ sizes) error {
		dial := func(ctx context.Context, address string) (net.Conn, error) { return s.net.Dial(ctx, "tcp", address) }
		server, err := ui.Start(ui.Options{
			Listen: clientHost.addr(uiPort).String(), Bootstrap: brokerAddress(1), Network: s.net,
			ZooKeeper: zookeeper.Options{Connect: zookeeperAddress, Dial: dial},
		}, slog.New(slog.DiscardHandler))
		if err != nil {
			return err
		}
		defer server.Close()
		return s.get(server.URL() + strings.TrimPrefix(path, "/"))
	}
}

func (s site) get(url string) error {
	browser := http.Client{Transport: &http.Transport{DialContext: s.net.Dial, DisableKeepAlives: true, DisableCompression: true}}
	response, err := browser.Get(url)
	if err != nil {
		return err
	}
	defer response.Body.Close()

	// A page that has given up on some of its rows has a warning, and would seem cheap.
	body, err := io.ReadAll(response.Body)
	if response.StatusCode != http.StatusOK || strings.Contains(string(body), `"warning":{`) {
		return fmt.Errorf("%s: %.2000s", response.Status, body[max(0, len(body)-2000):])
	}
	return err
}
