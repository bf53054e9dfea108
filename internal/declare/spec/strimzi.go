package spec

import (
	"cmp"
	"maps"
	"strings"
)

func (l *loader) readStrimzi(o *object, kind string) {
	o.what = "a " + kind
	o.allow("apiVersion", "kind", "metadata", "spec", "status")
	if version := o.required("apiVersion"); version != "" && !strings.HasPrefix(version, strimziGroup) {
		o.failf("apiVersion", "unsupported apiVersion %.60q; expected kafka.strimzi.io/v1 or v1beta2", version)
	}

	o.need("metadata")
	metadata := o.child("metadata")
	name := metadata.required("name")
	of := ownerOf(metadata)
	if !l.selects(ownedKind{of, kind, o.at}) {
		return
	}

	annotations := metadata.child("annotations")
	unmanaged := annotations.text("strimzi.io/managed") == "false"
	if unmanaged || annotations.text("strimzi.io/pause-reconciliation") == "true" {
		l.notef(o.at, "%s %s is left out, as its annotation asks", kind, name)
		if kind == "KafkaUser" {
			l.unmanagedUsers[name] = true
			l.unmanagedUsers["CN="+name] = true
		}
		return
	}

	spec := o.child("spec")
	if kind == "KafkaUser" {
		l.readKafkaUser(spec, name, of)
		return
	}
	spec.allow("topicName", "partitions", "replicas", "config")
	l.readTopic(spec, cmp.Or(spec.text("topicName"), name), "replicas")
}

func (l *loader) readKafkaUser(spec *object, name string, of owner) {
	// template describes the Secret that Strimzi would generate.
	spec.allow("authentication", "authorization", "quotas", "template")
	user := User{Name: name, At: spec.at}
	var secret *object
	authentication := spec.child("authentication")
	authentication.need("type")
	switch authentication.choice("type", "scram-sha-512", "tls", "tls-external") {
	case "scram-sha-512":
		authentication.allow("type", "password")
		user.Mechanisms = []string{SHA512}
		if authentication.has("password") {
			secret = secretKeyRef(authentication.child("password"))
		}
	case "tls":
		l.notef(spec.at, "user %s needs a certificate for CN=%[1]s, which this command does not issue", name)
		user.Name = "CN=" + name
	case "tls-external":
		user.Name = "CN=" + name
	}
	l.kafkaUsers[user.Name] = of
	l.addUser(user, secret)

	authorization := spec.child("authorization")
	authorization.allow("type", "acls")
	authorization.choice("type", "simple")
	l.readAccess(authorization, spec, user.Name)
}

func secretKeyRef(password *object) *object {
	password.allow("valueFrom")
	password.need("valueFrom")
	source := password.child("valueFrom")
	source.allow("secretKeyRef")
	source.need("secretKeyRef")
	return source.child("secretKeyRef")
}

// addFormerUsers adds the other principal of each KafkaUser. Strimzi manages both NAME and CN=NAME, so
// that a change of the authentication leaves nothing of the old one.
func (l *loader) addFormerUsers() {
	named := maps.Clone(l.unmanagedUsers)
	for _, user := range l.spec.Users {
		named[user.Name] = true
	}
	for _, acl := range l.spec.ACLs {
		named[strings.TrimPrefix(acl.Principal, "User:")] = true
	}
	for _, quota := range l.spec.Quotas {
		named[quota.Entity.User] = true
	}
	for _, user := range l.spec.Users {
		other, hasCertificate := strings.CutPrefix(user.Name, "CN=")
		if !hasCertificate {
			other = "CN=" + user.Name
		}
		if _, isKafkaUser := l.kafkaUsers[user.Name]; isKafkaUser && !named[other] {
			l.spec.FormerUsers = append(l.spec.FormerUsers, User{Name: other, At: user.At})
		}
	}
}
