package kraft

import (
	"cmp"
	"encoding/base64"
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"

	"barnabas/internal/protocol/wire"
	"barnabas/internal/security"
	"barnabas/internal/security/acl"
	"barnabas/internal/zk/znode"
)

// Levels of metadata.version.
const (
	metadataVersion = "metadata.version"

	version40     = 22 // 4.0-IV0
	version41     = 26 // 4.1-IV0: the final records of share groups
	versionCIDR   = 32 // 4.4-IV1: an ACL's host may be a range
	newestVersion = 33 // 4.4-IV2
)

// clientMetrics is the type of the configs of client telemetry, which get no znode.
const clientMetrics znode.EntityType = "client-metrics"

// configTypes maps the resource types of config records.
var configTypes = map[int8]znode.EntityType{
	2: znode.TopicEntity, 4: znode.BrokerEntity, 16: clientMetrics, 32: znode.GroupEntity,
}

// image is a cluster's metadata.
type image struct {
	topics         map[wire.UUID]*topic
	configs        map[znode.ConfigEntity]map[string]string // with quotas and SCRAM credentials
	acls           map[wire.UUID]acl.Binding
	tokens         map[string]znode.DelegationToken
	features       map[string]int16
	nextProducerID int64
	migrating      bool // from ZooKeeper (KIP-866)
}

type topic struct {
	name       string
	partitions map[int32]*partition
}

func newImage() *image {
	return &image{topics: map[wire.UUID]*topic{}, configs: map[znode.ConfigEntity]map[string]string{},
		acls: map[wire.UUID]acl.Binding{}, tokens: map[string]znode.DelegationToken{}, features: map[string]int16{}}
}

// apply applies one record. After an error the image is unusable.
func (im *image) apply(m *message) (err error) {
	switch m.kind {
	case registerBroker, unregisterBroker, fenceBroker, unfenceBroker, brokerChange,
		registerController, unregisterController, noOp: // nodes register again
	case topicRecord:
		name := m.text()
		im.topics[m.UUID()] = &topic{name, map[int32]*partition{}}
	case removeTopic:
		if id := m.UUID(); im.topics[id] != nil {
			delete(im.configs, znode.TopicConfig(im.topics[id].name))
			delete(im.topics, id)
		}
	case partitionRecord, partitionChange:
		err = im.applyPartition(m)
	case clearELR:
		im.clearEligible(m.text())
	case configRecord:
		err = im.applyConfig(m)
	case clientQuota:
		err = im.applyQuota(m)
	case scramRecord, removeSCRAM:
		err = im.applySCRAM(m)
	case aclRecord:
		id := m.UUID()
		pattern := acl.Pattern{Resource: acl.ResourceType(m.Int8()), Name: m.text(), Type: acl.PatternType(m.Int8())}
		im.acls[id] = acl.Binding{Pattern: pattern, Entry: acl.Entry{Principal: m.text(), Host: m.text(),
			Operation: acl.Operation(m.Int8()), Permission: acl.Permission(m.Int8())}}
	case removeACL:
		delete(im.acls, m.UUID())
	case tokenRecord:
		t := znode.DelegationToken{Version: 3, Owner: m.text(), Requester: m.text()}
		for range m.Array(true, 1) {
			t.Renewers = append(t.Renewers, m.text())
		}
		t.IssueTimestamp, t.MaxTimestamp, t.ExpiryTimestamp, t.ID = m.Int64(), m.Int64(), m.Int64(), m.text()
		im.tokens[t.ID] = t
	case removeToken:
		delete(im.tokens, m.text())
	case featureLevel:
		name, level := m.text(), m.Int16()
		if im.features[name] = level; name == metadataVersion && level > newestVersion {
			err = fmt.Errorf("%s %d is unknown; %w", name, level, errUnknown)
		}
	case producerIDs:
		_, _, im.nextProducerID = m.Int32(), m.Int64(), m.Int64()
	case migrationState:
		const migration, preMigration = 1, 2
		state := m.Int8()
		im.migrating = state == migration || state == preMigration
	default:
		return m.unknown()
	}
	return cmp.Or(m.Err(), err)
}

// setConfig sets a key or, unless present, removes it.
func (im *image) setConfig(e znode.ConfigEntity, key, value string, present bool) {
	if im.configs[e] == nil {
		im.configs[e] = map[string]string{}
	}
	if present {
		im.configs[e][key] = value
	} else if delete(im.configs[e], key); len(im.configs[e]) == 0 {
		delete(im.configs, e)
	}
}

// dropOrphanedConfigs removes those of deleted topics, which a snapshot of Kafka 3.9 may keep.
func (im *image) dropOrphanedConfigs() {
	names := map[string]bool{}
	for _, t := range im.topics {
		names[t.name] = true
	}
	maps.DeleteFunc(im.configs, func(e znode.ConfigEntity, _ map[string]string) bool {
		return e.Type == znode.TopicEntity && !names[e.Name]
	})
}

func (im *image) applyConfig(m *message) error {
	resource, name, key, value := m.Int8(), m.text(), m.text(), m.NullableString(true)
	kind, ok := configTypes[resource]
	if !ok {
		return fmt.Errorf("config resource type %d is unknown; %w", resource, errUnknown)
	}
	e := znode.ConfigEntity{Type: kind, Name: name, Default: name == ""}
	im.setConfig(e, key, string(value), value != nil)
	return nil
}

func (im *image) applyQuota(m *message) error {
	names := map[string]znode.EntityName{}
	m.eachStruct(func() {
		kind, name := m.text(), m.NullableString(true)
		names[kind] = znode.EntityName{Name: string(name), Default: name == nil}
	})

	user, hasUser := names["user"]
	client, hasClient := names["client-id"]
	ip, hasIP := names["ip"]
	var e znode.ConfigEntity
	switch {
	case hasUser && hasClient:
		e = znode.UserClientConfig(user, client)
	case hasUser:
		e = znode.UserConfig(user)
	case hasClient:
		e = znode.ClientConfig(client)
	case hasIP:
		e = znode.IPConfig(ip)
	default:
		return fmt.Errorf("quota entity %v is unknown; %w", names, errUnknown)
	}

	key, value, remove := m.text(), math.Float64frombits(uint64(m.Int64())), m.Bool()
	text := strconv.FormatFloat(value, 'f', -1, 64)
	if value >= math.MaxInt64 { // a usual way to lift a default, which a float rounds up
		text = strconv.FormatInt(math.MaxInt64, 10)
	}
	im.setConfig(e, key, text, !remove)
	return nil
}

func (im *image) applySCRAM(m *message) error {
	user, mechanism := znode.UserConfig(znode.EntityName{Name: m.text()}), m.Int8()
	i := slices.IndexFunc(security.SCRAMs, func(s *security.SCRAM) bool { return s.Number == mechanism })
	if i < 0 {
		return fmt.Errorf("SCRAM mechanism %d is unknown; %w", mechanism, errUnknown)
	}
	var c znode.SCRAMCredential
	if m.kind == scramRecord {
		next := func() string { return base64.StdEncoding.EncodeToString(m.NullableBytes(true)) }
		c = znode.SCRAMCredential{Salt: next(), StoredKey: next(), ServerKey: next(), Iterations: int(m.Int32())}
	}
	im.setConfig(user, security.SCRAMs[i].Name, c.String(), m.kind == scramRecord)
	return nil
}
