package api

import (
	"context"
	"math"
	"net"
	"strconv"

	"barnabas/internal/cluster/dynconfig"
	"barnabas/internal/config"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/zk/znode"
)

// The kinds of parts that a quota entity has (ClientQuotaEntity).
const (
	userPart   = "user"
	clientPart = "client-id"
	ipPart     = "ip"
)

// quotaEntity is the subject of a quota. A nil name means the default.
type quotaEntity struct {
	parts map[string]*string
}

// node returns the config entity of the quota.
func (e quotaEntity) node() znode.ConfigEntity {
	name := func(part string) znode.EntityName {
		if n := e.parts[part]; n != nil {
			return znode.EntityName{Name: *n}
		}
		return znode.EntityName{Default: true}
	}
	_, user := e.parts[userPart]
	_, client := e.parts[clientPart]
	switch {
	case user && client:
		return znode.UserClientConfig(name(userPart), name(clientPart))
	case user:
		return znode.UserConfig(name(userPart))
	case client:
		return znode.ClientConfig(name(clientPart))
	default:
		return znode.IPConfig(name(ipPart))
	}
}

// kind determines the keys that the entity may have.
func (e quotaEntity) kind() config.EntityKind {
	if _, ip := e.parts[ipPart]; ip {
		return config.IPs
	}
	return config.Clients // users with and without client have the same quotas
}

// check rejects entities that Kafka rejects.
func (e quotaEntity) check() error {
	if len(e.parts) == 0 {
		return reject(wire.InvalidRequest, "Invalid empty client quota entity")
	}
	for part, name := range e.parts {
		switch {
		case part != userPart && part != clientPart && part != ipPart:
			return reject(wire.InvalidRequest, "Unhandled client quota entity type: "+part)
		case name != nil && *name == "":
			return reject(wire.InvalidRequest, "Empty "+part+" not supported")
		}
	}
	ip, isIP := e.parts[ipPart]
	if isIP && len(e.parts) > 1 {
		return reject(wire.InvalidRequest, "Invalid quota entity combination, IP entity should not be used with user/client ID entity.")
	}
	if isIP && ip != nil && net.ParseIP(*ip) == nil {
		if addresses, err := net.LookupHost(*ip); err != nil || len(addresses) == 0 {
			return reject(wire.InvalidRequest, znode.EncodeName(*ip)+" is not a valid IP or resolvable host.")
		}
	}
	return nil
}

// quotaText formats a value for the key's type; ok is false if it does not fit.
func quotaText(t config.Type, value float64) (s string, ok bool) {
	const slack = 1e-6 // the rounding tolerance of ZkAdminManager
	whole := math.Round(value)
	switch t {
	case config.TypeDouble:
		return javaDouble(value), true
	case config.TypeLong:
		// -1 to 1 are too near to each other in Java's test of what a cast keeps
		return strconv.FormatInt(int64(whole), 10), math.Abs(whole-value) <= slack && whole >= 0 && whole < 1<<63
	case config.TypeInt:
		return strconv.FormatInt(int64(whole), 10), math.Abs(whole-value) <= slack && whole >= 0 && whole <= math.MaxInt32
	}
	return "", false
}

// javaDouble writes a number as Double.toString does: always with a fraction,
// and with E from 10^7 on and below 10^-3.
func javaDouble(v float64) string {
	switch {
	case math.IsNaN(v):
		return "NaN"
	case math.IsInf(v, 1):
		return "Infinity"
	case math.IsInf(v, -1):
		return "-Infinity"
	case v == 0:
		return "0.0"
	}

	if a := math.Abs(v); a >= 1e-3 && a < 1e7 {
		s := strconv.FormatFloat(v, 'f', -1, 64)
		if whole := math.Trunc(v) == v; whole {
			s += ".0"
		}
		return s
	}

	exponent := int(math.Floor(math.Log10(math.Abs(v))))
	s := strconv.FormatFloat(v, 'e', -1, 64)
	mantissa, e := s, strconv.Itoa(exponent)
	for i := range s {
		if s[i] == 'e' {
			n, _ := strconv.Atoi(s[i+1:])
			mantissa, e = s[:i], strconv.Itoa(n)
		}
	}
	if len(mantissa) < 3 || mantissa[1] != '.' && mantissa[2] != '.' {
		mantissa += ".0"
	}
	return mantissa + "E" + e
}

// quotaEntry is an entity with the quotas it has.
type quotaEntry struct {
	entity quotaEntity
	quotas map[string]float64
}

// readQuotas returns the entities of the requested kinds that have quotas.
func (b *Broker) readQuotas(ctx context.Context, users, clients, ips bool) ([]quotaEntry, error) {
	var all []quotaEntry
	for _, kind := range []struct {
		wanted bool
		t      znode.EntityType
		part   string
	}{{users, znode.UserEntity, userPart}, {clients, znode.ClientEntity, clientPart}, {ips, znode.IPEntity, ipPart}} {
		if !kind.wanted {
			continue
		}
		entries, err := b.ZooKeeper.Configs(ctx, kind.t)
		if err != nil {
			return nil, err
		}
		for _, entry := range entries {
			// A stored name that no response can carry must not keep the others from being listed.
			fits := max(len(entry.Entity.Name), len(entry.Entity.Client.Name)) <= wire.MaxString
			if q := quotaEntryOf(kind.part, entry); len(q.quotas) > 0 && fits {
				all = append(all, q)
			}
		}
	}
	return all, nil
}

func quotaEntryOf(part string, entry dynconfig.Entry) quotaEntry {
	name := func(n znode.EntityName) *string {
		if n.Default {
			return nil
		}
		return &n.Name
	}
	e := quotaEntity{map[string]*string{part: name(entry.Entity.EntityName)}}
	if entry.Entity.HasClient {
		e.parts[clientPart] = name(entry.Entity.Client)
	}
	quotas := map[string]float64{}
	for key, value := range entry.Props {
		_, isQuota := quotaType(e.kind(), key) // as opposed to a SCRAM credential
		if v, err := strconv.ParseFloat(value, 64); isQuota && err == nil {
			quotas[key] = v
		}
	}
	return quotaEntry{e, quotas}
}

func quotaType(kind config.EntityKind, key string) (config.Type, bool) {
	for _, d := range config.EntityDefinitions(kind) {
		if d.Name == key {
			return d.Type, true
		}
	}
	return 0, false
}
