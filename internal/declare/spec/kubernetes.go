package spec

import (
	"path/filepath"
	"slices"
	"strings"

	"barnabas/internal/sys/spelling"
)

const strimziGroup = "kafka.strimzi.io/"

// otherStrimziKinds are those of Strimzi's group that declare nothing within a cluster.
var otherStrimziKinds = []string{
	"Kafka", "KafkaBridge", "KafkaConnect", "KafkaConnectS2I", "KafkaConnector",
	"KafkaMirrorMaker", "KafkaMirrorMaker2", "KafkaNodePool", "KafkaRebalance",
}

// readKubernetes reads a document as kubectl takes or prints it.
func (l *loader) readKubernetes(o *object) {
	kind := o.required("kind")
	switch kind {
	case "":
	case "List", "KafkaTopicList", "KafkaUserList", "SecretList":
		for _, item := range o.objects("items", "an item") {
			if strings.HasSuffix(item.text("kind"), "List") {
				item.failf("kind", "a list cannot contain a list")
			} else {
				l.readKubernetes(item)
			}
		}
	case "Secret":
		l.readSecret(o)
	case "KafkaTopic", "KafkaUser":
		l.readStrimzi(o, kind)
	default:
		if isForeign(o.text("apiVersion"), kind) {
			l.notef(o.at, "a document of the kind %.60s is skipped", kind)
		} else {
			o.failf("kind", "unsupported kind %.40q; expected KafkaTopic, KafkaUser, Secret or List", kind)
		}
	}
}

// isForeign reports whether a document is for another program, and not a misspelling of one that Load reads.
func isForeign(apiVersion, kind string) bool {
	resembles := func(ours string) bool { return spelling.Distance(strings.ToLower(kind), ours) <= 2 }
	switch {
	case apiVersion == "":
		return false
	case strings.HasPrefix(apiVersion, strimziGroup):
		return slices.Contains(otherStrimziKinds, strings.TrimSuffix(kind, "List"))
	case apiVersion == "v1" && (resembles("secret") || resembles("list")):
		return false
	}
	return !resembles("kafkatopic") && !resembles("kafkauser")
}

// isKustomization goes by the name, as kustomize does: the file needs no kind.
func isKustomization(path string) bool {
	return slices.Contains([]string{"kustomization.yaml", "kustomization.yml", "Kustomization"}, filepath.Base(path))
}

// owner is the Strimzi cluster that a resource belongs to. Either part may be unknown.
type owner struct{ namespace, cluster string }

func ownerOf(metadata *object) owner {
	return owner{metadata.peek("namespace"), metadata.child("labels").peek("strimzi.io/cluster")}
}

// parseOwner is the reverse of String.
func parseOwner(text string) owner {
	if namespace, cluster, found := strings.Cut(text, "/"); found {
		return owner{namespace, cluster}
	}
	return owner{cluster: text}
}

func (o owner) String() string {
	return strings.TrimPrefix(o.namespace+"/"+o.cluster, "/")
}

// mayBe reports whether two owners agree in all that is known of both.
func (o owner) mayBe(other owner) bool {
	agree := func(a, b string) bool { return a == "" || b == "" || a == b }
	return agree(o.namespace, other.namespace) && agree(o.cluster, other.cluster)
}

// ownedKind stands for the KafkaTopics or the KafkaUsers of one owner.
type ownedKind struct {
	owner
	kind string
	at   Position // of the first
}

// conflictsWith allows for a cluster whose topics are in one namespace, and its users in another.
func (k ownedKind) conflictsWith(other ownedKind) bool {
	return k.cluster != other.cluster || (k.kind == other.kind && !k.mayBe(other.owner))
}

// selects records the owner of a KafkaTopic or KafkaUser, and reports whether to read it.
func (l *loader) selects(found ownedKind) bool {
	selected := found.mayBe(parseOwner(l.Cluster))
	same := func(other ownedKind) bool { return other.owner == found.owner && other.kind == found.kind }
	if !slices.ContainsFunc(l.owners, same) {
		l.owners = append(l.owners, found)
		if !selected {
			l.notef(found.at, "each %s of the Strimzi cluster %s is skipped", found.kind, found.owner)
		}
	}
	return selected
}

// checkOneCluster keeps the users of one cluster from getting their rights on another.
func (l *loader) checkOneCluster() (faults Errors) {
	var names []string
	var selected []ownedKind
	for _, found := range l.owners {
		if found.cluster == "" {
			continue
		}
		names = append(names, found.owner.String())
		if found.mayBe(parseOwner(l.Cluster)) {
			selected = append(selected, found)
		}
	}
	slices.Sort(names)
	all := strings.Join(slices.Compact(names), ", ")
	if len(selected) == 0 && len(names) > 0 {
		faults.Addf(l.owners[0].at, "the files have no resource of the Strimzi cluster %s, only of %s", l.Cluster, all)
	}
	for i, found := range selected {
		if slices.ContainsFunc(selected[:i], found.conflictsWith) {
			faults.Addf(found.at, "the files are for several Strimzi clusters (%s); select one with --strimzi-cluster or the variable %s",
				all, ClusterVariable)
			break
		}
	}
	return faults
}
