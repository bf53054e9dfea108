// Package problem is the one form in which a subsystem reports what needs an operator. The
// commands status, why and check-config, the web UI and a metric all show these values.
//
// A subsystem declares its codes with Define in its own package, and gives the broker a Source.
// The package does no I/O. Its only state is the table of codes, which is complete once the
// program's packages are initialized.
//
// Invariants:
//  1. A code keeps its name and meaning once it is released, since alerts and silences name it.
//  2. The cause and remedy name no topic, group, transaction or subject but the problem's own
//     Resource, which decides who may read them. The forecasts of package survey also name a topic.
//  3. A remedy's command runs as printed: it has no placeholder.
//  4. A remedy that can lose data says so before anything else.
package problem

import (
	"context"
	"strconv"
)

// Severity is how bad a problem is. The worst one of a list is the cluster's verdict.
type Severity string

// The severities. Upgrades and restarts wait while the cluster is degraded, so a problem is
// worse than a warning only if clients fail or redundancy is lost.
const (
	Warning     Severity = "warning"     // a risk; the cluster is still healthy
	Degraded    Severity = "degraded"    // status exits with 2
	Unavailable Severity = "unavailable" // status exits with 3
)

// Kind is a type of resource.
type Kind string

// The kinds of resources. The first four need Describe on the resource itself, and all others
// need Describe on the cluster. A team's insiders also see its problems.
const (
	KindTopic           Kind = "topic"
	KindGroup           Kind = "group"
	KindTransactionalID Kind = "transactional-id"
	KindSubject         Kind = "subject"
	KindCluster         Kind = "cluster"
	KindNode            Kind = "node"
	KindLink            Kind = "link"
	KindTeam            Kind = "team"
)

// Resource is what a problem is about.
type Resource struct {
	Kind Kind   `json:"kind"`
	Name string `json:"name,omitempty"`
}

// Cluster is the resource of a problem that belongs to nothing narrower.
func Cluster() Resource { return Resource{Kind: KindCluster} }

// Node is the resource of a broker or a controller-only node.
func Node(id int32) Resource { return Resource{KindNode, strconv.Itoa(int(id))} }

// Topic is the resource of a topic and its partitions.
func Topic(name string) Resource { return Resource{KindTopic, name} }

func (r Resource) String() string {
	if r.Name == "" {
		return string(r.Kind)
	}
	return string(r.Kind) + " " + r.Name
}

// Problem is one thing that is wrong, or at risk. Definition.New returns one.
type Problem struct {
	Code     Code     `json:"code"`
	Severity Severity `json:"severity"`
	Resource Resource `json:"resource"`
	// Cause is a clause that makes sense alone, in the style of an error: "broker 2 is down".
	Cause  string `json:"cause"`
	Remedy Remedy `json:"remedy"`
}

// Source returns the problems that one subsystem of one broker has now. The broker calls it for
// every status request and every scrape, from several goroutines, so it should read memory
// rather than wait for a disk, ZooKeeper or another node. It must return when ctx ends.
//
// An error is itself reported as a problem, beside the problems that came with it. Equal
// problems from several brokers are shown once.
type Source func(ctx context.Context) ([]Problem, error)
