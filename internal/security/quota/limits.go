package quota

// Kind is a resource that a quota limits.
type Kind int8

// The kinds of quota.
const (
	Produce    Kind = iota // bytes
	Fetch                  // bytes
	Request                // hundredths of a second of request handling
	Mutation               // partitions created or deleted
	Connection             // connections from one IP address
)

// String returns the name that Kafka's metrics use.
func (k Kind) String() string {
	return [...]string{"Produce", "Fetch", "Request", "ControllerMutation", "Connection"}[k]
}

// property returns the config key of the kind's rate per second.
func (k Kind) property() string {
	return [...]string{"producer_byte_rate", "consumer_byte_rate", "request_percentage", "controller_mutation_rate", "connection_creation_rate"}[k]
}

// match is how an entity refers to a user or a client.
type match int8

const (
	absent match = iota // all share the quota
	named
	byDefault // each has a quota of its own
)

type part struct {
	match match
	name  string
}

// entity identifies a configured quota. For Connection, client is the IP address.
type entity struct {
	kind         Kind
	user, client part
}

// limits holds the configured rates.
type limits map[entity]float64

// find returns the most specific quota of a client: the user part decides
// first, and in each part a name precedes the default, which precedes absence.
func (l limits) find(kind Kind, user, client string) (e entity, rate float64, ok bool) {
	for _, u := range [...]part{{named, user}, {match: byDefault}, {}} {
		for _, c := range [...]part{{named, client}, {match: byDefault}, {}} {
			e = entity{kind, u, c}
			if rate, ok = l[e]; ok {
				return e, rate, true
			}
		}
	}
	return entity{}, 0, false
}

// instance fills in the names of the default parts. Clients with the same
// instance share their usage.
func (e entity) instance(user, client string) entity {
	if e.user.match == byDefault {
		e.user = part{named, user}
	}
	if e.client.match == byDefault {
		e.client = part{named, client}
	}
	return e
}
