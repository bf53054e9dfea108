package declare

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"

	"barnabas/internal/declare/spec"
	"barnabas/internal/operation"
	"barnabas/internal/registry/catalog"
	"barnabas/internal/security/acl"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/sr"
)

const (
	describesCluster = "Describe on the cluster"
	altersCluster    = "Alter on the cluster"
)

// stepRights has what each action needs of the brokers. A registry names the right in its own errors.
var stepRights = map[Action]string{
	SetTeams:       "AlterConfigs on the cluster",
	SetDefaults:    "AlterConfigs on the cluster",
	SetQuota:       "AlterConfigs on the cluster",
	CreateTopic:    "Create on the topic",
	ConfigureTopic: "AlterConfigs on the topic",
	AddPartitions:  "Alter on the topic",
	ConfigureGroup: "AlterConfigs on the group",
	TrimReplicas:   altersCluster,
	AddReplicas:    altersCluster,
	RemoveReplicas: altersCluster,
	AddACL:         altersCluster,
	RemoveACL:      altersCluster,
	CreateLogin:    altersCluster,
	ChangePassword: altersCluster,
	RemoveLogin:    altersCluster,
}

// withRight adds the right that a request needs to a broker's denial, which names no operation.
// It returns any other error, and nil, as it is.
func withRight(err error, right string) error {
	if !hasCause(err, kerr.ClusterAuthorizationFailed, kerr.TopicAuthorizationFailed, kerr.GroupAuthorizationFailed) {
		return err
	}
	return fmt.Errorf("%w (this needs %s)", err, right)
}

// checkClusterRights is for the steps that brokers cannot validate. One fault stands for all of them.
func (c Cluster) checkClusterRights(ctx context.Context, steps []Step) spec.Errors {
	first := slices.IndexFunc(steps, func(step Step) bool { return stepRights[step.Action] == altersCluster })
	if first < 0 || c.Rights == nil {
		return nil
	}

	// In doubt the step itself decides, since a hosted service may report no rights.
	rights, complete, err := c.Rights(ctx)
	if err != nil || !complete || rights.Has(acl.Alter) {
		return nil
	}
	return faultsOf(steps[first:first+1], []error{&operation.BrokerError{Code: kerr.ClusterAuthorizationFailed}})
}

// checkObstacles finds the steps that the registry would reject for a missing right or for its mode.
func (c Cluster) checkObstacles(ctx context.Context, steps []Step) (faults spec.Errors, _ error) {
	opened := map[string]bool{} // by the plan, before its other steps
	for _, step := range steps {
		if step.Action == SetMode && step.setting.Value == readWrite {
			opened[step.setting.Subject] = true
		}
	}

	bySubject := map[string]catalog.Obstacles{}
	for _, step := range steps {
		subject, isOfRegistry := step.subject()
		if !isOfRegistry {
			continue
		}
		found, isRead := bySubject[subject]
		if !isRead {
			var err error
			if found, err = c.obstacles(ctx, subject); err != nil {
				return nil, err
			}
			bySubject[subject] = found
		}

		if opened[subject] || opened[spec.ContextOf(subject)] {
			found.Mode = ""
		}
		faults = append(faults, faultsOf([]Step{step}, []error{obstacleTo(step, found)})...)
	}
	return faults, nil
}

// obstacles returns none for a registry that lacks the request, as others than Barnabas's do.
func (c Cluster) obstacles(ctx context.Context, subject string) (found catalog.Obstacles, err error) {
	client, err := c.Registry(ctx)
	if err != nil {
		return found, err
	}

	err = client.Do(ctx, http.MethodGet, pathOf(catalog.ObstaclesPath, subject), nil, &found)
	if response, ok := errors.AsType[*sr.ResponseError](err); ok && response.StatusCode < http.StatusInternalServerError {
		return found, nil
	}
	return found, err
}

func obstacleTo(step Step, found catalog.Obstacles) error {
	denial := found.Configure
	if step.Action == RegisterSchema {
		denial = found.Register
	}

	isFrozen := found.Mode != "" && (found.Mode != importMode || step.Action == RegisterSchema)
	switch {
	case denial != "":
		return errors.New(denial)
	case isFrozen && step.Action != SetMode:
		return fmt.Errorf("its mode is %s; declare mode: %s for this change", found.Mode, readWrite)
	}
	return nil
}

// subject returns what a step changes in the registry. That is "" for the registry's own settings.
func (s Step) subject() (subject string, isOfRegistry bool) {
	switch s.Action {
	case RegisterSchema:
		return s.schema.Subject, true
	case SetLevel:
		return s.level.Subject, true
	case SetPolicy, SetMode:
		return s.setting.Subject, true
	}
	return "", false
}
