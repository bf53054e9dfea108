package ui

import (
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"barnabas/internal/operation"
	"barnabas/internal/registry/catalog"
	"barnabas/internal/schema"
	"barnabas/internal/security/acl"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/sr"
)

// openSubject returns the client with which to change a subject, if the person may perform op on
// its topic. Every change of a registry begins here.
func (r *request) openSubject(subject string, op acl.Operation) (*sr.Client, error) {
	if err := checkSubjectName(subject); err != nil {
		return nil, err
	}

	// The cluster's own registry applies the ACLs to the person's login. One that the settings name
	// may have no login at all, and would then let everybody who can sign in change every subject.
	if r.session != nil && r.identity.registry != nil {
		if err := r.authorizeSubject(subject, op); err != nil {
			return nil, err
		}
	}
	return r.registryClient()
}

// checkSubjectName rejects the names with which a request would reach more than that one subject:
// a context, all contexts, the global settings, or another path once a proxy has resolved the dots.
func checkSubjectName(subject string) error {
	topic := schema.TopicOfSubject(subject)
	isScope := topic == "" || topic == "__GLOBAL" || strings.HasPrefix(topic, ":")
	hasDots := slices.ContainsFunc(strings.Split(subject, "/"), func(segment string) bool { return segment == "." || segment == ".." })
	if isScope || hasDots {
		return invalid("%q is not the name of a subject that the UI can change.", subject)
	}
	return nil
}

// authorizeSubject asks a broker each time, so that a revoked right ends at once. Unlike the rights
// that pages show, it protects something, and so anything but a clear yes is a denial.
func (r *request) authorizeSubject(subject string, op acl.Operation) error {
	topic := schema.TopicOfSubject(subject)
	needs := fmt.Sprintf("This change of %s needs %s on the topic %s.", subject, op, topic)

	meta, err := r.metadata(topic)
	if err != nil {
		return &problem{http.StatusServiceUnavailable, needs + " No broker has confirmed that right, so nothing was changed.", operation.ErrorText(err)}
	}
	return judgeSubjectAccess(meta.Topics, topic, op, needs)
}

// judgeSubjectAccess reads a response to Metadata. Brokers report the rights on a name also if no
// topic has it or could have it, so a schema can precede its topic, or be named after a record.
func judgeSubjectAccess(described []topicMetadata, topic string, op acl.Operation, needs string) error {
	lacking := &problem{http.StatusForbidden, needs, "Ask an administrator for that right. " + aclHelp}
	unreported := &problem{http.StatusForbidden, needs + " The broker does not report rights, so nothing was changed.",
		`That takes Kafka 2.3 or later. Use "barnabas schemas" instead.`}
	if len(described) != 1 || *described[0].Topic != topic {
		return unreported
	}

	switch t := described[0]; {
	case t.ErrorCode == kerr.TopicAuthorizationFailed.Code:
		lacking.Hint = "You may not even describe that topic. " + lacking.Hint
		return lacking
	case t.AuthorizedOperations < 0:
		return unreported
	case op == acl.Write && acl.Operations(t.AuthorizedOperations).Has(acl.AlterConfigs): // a deployer may register too
	case !acl.Operations(t.AuthorizedOperations).Has(op):
		return lacking
	}
	return nil
}

// rejectAlias keeps a change from reaching another subject than the one that was authorized and
// confirmed. A registry applies an alias to registrations and deletions.
func (r *request) rejectAlias(client *sr.Client, subject string) error {
	config := client.Compatibility(r.ctx, subject)[0]
	switch {
	case isNotFound(config.Err):
		return nil
	case config.Err != nil:
		return registryProblem(config.Err)
	case config.Alias != "":
		return invalid("%s is an alias of %s. Change that subject instead.", subject, config.Alias)
	}
	return nil
}

// registerDenial returns why the cluster's own registry would deny a new version, or "". Unlike the
// rights on the subject's topic, that covers the topics which validate by the subject.
func (r *request) registerDenial(client *sr.Client, subject string) string {
	if !r.server.options.AllowWrites || r.identity.registry != nil {
		return ""
	}

	var obstacles catalog.Obstacles
	_ = client.Do(r.ctx, http.MethodGet, "/"+catalog.ObstaclesPath+"/"+url.PathEscape(subject), nil, &obstacles) // an older registry cannot say
	return obstacles.Register
}

// subjectRights returns the person's rights on the topic of a subject that the registry has just
// shown. Without a login they are unknown, because the registry may see another principal.
func (r *request) subjectRights(subject string) rights {
	if r.session == nil || !r.server.options.AllowWrites {
		return nil
	}

	// The cluster's own registry shows a subject only to those who may describe its topic. After
	// any other, to ask by name might be denied, which the broker would log.
	topic := schema.TopicOfSubject(subject)
	if r.identity.registry == nil {
		return r.rightsOfTopics([]string{topic})[topic]
	}

	r, cancel := r.detail()
	defer cancel()
	listed, err := r.metadata()
	if err != nil {
		return nil
	}
	for _, t := range listed.Topics {
		if *t.Topic == topic {
			return topicRights(t)
		}
	}
	return nil
}
