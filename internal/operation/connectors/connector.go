package connectors

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"
)

// ErrNotFound is the error for a connector that no readable status topic has.
var ErrNotFound = errors.New("no such connector")

// SinkGroupPrefix and a sink's name make up its consumer group, unless its config names another.
const SinkGroupPrefix = "connect-"

// State is one of Connect's, or Lost or Unknown.
type State string

// The states, worst first.
const (
	Failed     State = "FAILED"
	Lost       State = "LOST"    // no worker has the connector or task
	Unknown    State = "UNKNOWN" // its record may be in a partition that could not be read
	Unassigned State = "UNASSIGNED"
	Restarting State = "RESTARTING"
	Paused     State = "PAUSED"
	Stopped    State = "STOPPED"
	Running    State = "RUNNING"
)

var worstFirst = []State{Failed, Lost, Unknown, Unassigned, Restarting, Paused, Stopped, Running}

// rank is lowest for the worst state. One that a later Connect adds follows Unknown, so that it hides no failure.
func (s State) rank() int {
	if i := slices.Index(worstFirst, s); i >= 0 {
		return i
	}
	return Unknown.rank()
}

// itself is the task number that stands for the connector, as in Connect's assignments.
const itself = -1

// Part is a task, or the connector's own instance, whose Task is -1.
type Part struct {
	Task   int       `json:"task"`
	State  State     `json:"state"`
	Worker string    `json:"worker"`
	Since  time.Time `json:"since,omitzero"`
	Cause  string    `json:"cause,omitempty"`
	Trace  string    `json:"trace,omitempty"`

	record position // tells a new failure from the one before a restart
}

// Name is how a message refers to the part.
func (p Part) Name() string {
	if p.Task == itself {
		return "connector"
	}
	return fmt.Sprint("task ", p.Task)
}

// Connector is a connector with its tasks.
type Connector struct {
	Name string `json:"name"`
	// Cluster is the workers' group, or the status topic while no worker is known.
	Cluster string `json:"cluster"`
	// State is the worst of the parts. Connect calls a connector RUNNING whose tasks have all failed.
	State State  `json:"state"`
	Cause string `json:"cause,omitempty"`
	// Unconfirmed says why the states may no longer hold. It is empty if the workers' group bears them out.
	Unconfirmed string `json:"unconfirmed,omitempty"`
	Tasks       int    `json:"tasks"`
	Running     int    `json:"running"`
	// Parts begins with the connector's own instance.
	Parts  []Part   `json:"parts,omitempty"`
	Topics []string `json:"topics"`
	// Group and Lag are those of a sink with the default group.
	Group string `json:"group,omitempty"`
	Lag   *int64 `json:"lag,omitempty"`

	statusTopic string
	workers     *workerGroup // nil if none is known
}

// HasWorkers reports whether Cluster is a group with members.
func (c Connector) HasWorkers() bool { return c.workers != nil }

// MayOperate reports whether the broker has said that the caller has OperateRight on the workers' group.
func (c Connector) MayOperate() bool { return c.workers != nil && c.workers.mayOperate }

// AdvertisedURLs are for display only (invariant 2).
func (c Connector) AdvertisedURLs() []string {
	if c.workers == nil {
		return nil
	}
	return c.workers.urls
}

// Listing is all connectors, worst first.
type Listing struct {
	Connectors []Connector `json:"connectors"`
	// Warnings say why connectors may be missing, or their states wrong.
	Warnings []string `json:"warnings"`
	// HasWorkers is whether any group of workers with members is visible.
	HasWorkers bool `json:"-"`
}

// Named returns the connectors of a name. Those without workers count only if there is no other,
// because a mirrored or abandoned status topic has the same names.
func (l Listing) Named(name string) []Connector {
	found := slices.DeleteFunc(slices.Clone(l.Connectors), func(c Connector) bool { return c.Name != name })
	if slices.ContainsFunc(found, Connector.HasWorkers) {
		return slices.DeleteFunc(found, func(c Connector) bool { return !c.HasWorkers() })
	}
	return found
}

// Find returns one connector. cluster may be empty if only one has that name.
func (l Listing) Find(cluster, name string) (Connector, error) {
	if cluster != "" {
		// The status topic stands for the cluster too, since it is the only name that outlasts the workers.
		for _, c := range l.Connectors {
			if c.Name == name && (c.Cluster == cluster || c.statusTopic == cluster) {
				return c, nil
			}
		}
		return Connector{}, fmt.Errorf("%w in %s: %q", ErrNotFound, cluster, name)
	}

	found := l.Named(name)
	switch len(found) {
	case 0:
		return Connector{}, fmt.Errorf("%w: %q", ErrNotFound, name)
	case 1:
		return found[0], nil
	}

	var clusters []string
	for _, c := range found {
		clusters = append(clusters, c.Cluster)
	}
	return Connector{}, fmt.Errorf("the clusters %s each have a connector %q; name one with --cluster", strings.Join(clusters, " and "), name)
}
