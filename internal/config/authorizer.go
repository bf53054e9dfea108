package config

import (
	"fmt"
	"slices"
	"strings"
)

// authorizerClasses are Kafka's authorizers. Each selects the built-in one.
var authorizerClasses = []string{
	"kafka.security.authorizer.AclAuthorizer",
	"kafka.security.auth.SimpleAclAuthorizer",
	"org.apache.kafka.metadata.authorizer.StandardAuthorizer",
}

// BuiltinAuthorizer reports whether class names one of Kafka's authorizers.
func BuiltinAuthorizer(class string) bool { return slices.Contains(authorizerClasses, class) }

// HasAuthorizer reports whether ACLs are enforced.
func (b *Broker) HasAuthorizer() bool { return b.String("authorizer.class.name") != "" }

// SuperUsers returns the principals in super.users. Semicolons separate them,
// because distinguished names contain commas.
func (b *Broker) SuperUsers() (principals []string) {
	for principal := range strings.SplitSeq(b.String("super.users"), ";") {
		if principal = strings.TrimSpace(principal); principal != "" {
			principals = append(principals, principal)
		}
	}
	return principals
}

func (b *Broker) checkAuthorizer(p *problems) {
	if !b.HasAuthorizer() {
		return
	}
	for _, principal := range b.SuperUsers() {
		p.conflict(strings.Contains(principal, ":"), "super.users",
			fmt.Sprintf("super.users: %q is not of the form type:name, such as User:admin", principal))
	}
	// Reading ACLs from the wrong ensemble would find none.
	url := b.String("authorizer.zookeeper.url")
	p.conflict(url == "" || url == b.String("zookeeper.connect"), "authorizer.zookeeper.url",
		"authorizer.zookeeper.url must equal zookeeper.connect: ACLs in a separate ZooKeeper are not supported")
}
