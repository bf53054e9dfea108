package ui

import (
	"fmt"
	"net/http"
	"slices"

	"barnabas/internal/operation/topics"
	"barnabas/internal/security/acl"

	"github.com/twmb/franz-go/pkg/sr"
)

// schemaDraft is a subject's next version, to check or to register.
type schemaDraft struct {
	Name, Text string
	Format     sr.SchemaType
	References []sr.SchemaReference
	Latest     *previewed[int] // the version that the check has compared it with
}

func (d schemaDraft) resource() string { return d.Name }

func (d schemaDraft) schema() sr.Schema {
	return sr.Schema{Schema: d.Text, Type: d.Format, References: d.References}
}

func registerSchema(r *request, in schemaDraft) (string, error) {
	client, err := r.openSubject(in.Name, acl.Write)
	if err != nil {
		return "", unsent(err)
	}
	if err := r.rejectAlias(client, in.Name); err != nil {
		return "", unsent(err)
	}
	if in.Latest != nil {
		versions, err := r.liveVersions(client, in.Name)
		if err != nil {
			return "", unsent(err)
		}
		var latest *int
		if len(versions) > 0 {
			latest = &versions[len(versions)-1]
		}
		if in.Latest.differsFrom(latest) {
			return "", &problem{http.StatusConflict, "The subject has changed since the check.", "Check the schema again."}
		}
	}

	const assigned = -1 // by the registry
	id, err := client.RegisterSchema(r.ctx, in.Name, in.schema(), assigned, assigned)
	if err != nil {
		return "", registryProblem(err)
	}

	// The registration stands, even if its version cannot be looked up.
	registered, err := client.LookupSchema(r.ctx, in.Name, in.schema())
	if err != nil {
		return fmt.Sprintf("The schema is registered in %s, with id %d.", in.Name, id), nil
	}
	return fmt.Sprintf("The schema is version %d of %s, with id %d.", registered.Version, in.Name, id), nil
}

type compatibilityChange struct {
	target
	Level     sr.CompatibilityLevel
	Previewed string // the level that the dialog has shown, if any
}

func setCompatibility(r *request, in compatibilityChange) (string, error) {
	if in.Level == 0 {
		return "", invalid("The compatibility level is missing.")
	}
	client, err := r.openSubject(in.Name, acl.AlterConfigs)
	if err != nil {
		return "", unsent(err)
	}
	if in.Previewed != "" {
		current := client.Compatibility(sr.WithParams(r.ctx, sr.DefaultToGlobal), in.Name)[0]
		if current.Err != nil {
			return "", unsent(registryProblem(current.Err))
		}
		if current.Level.String() != in.Previewed {
			return "", changedSincePreview("The level has become %s", current.Level)
		}
	}

	result := client.SetCompatibility(r.ctx, sr.SetCompatibility{Level: in.Level}, in.Name)[0]
	return fmt.Sprintf("The compatibility level of %s is %s.", in.Name, in.Level), registryProblem(result.Err)
}

// liveVersions returns a subject's versions in order, and none if it does not exist.
func (r *request) liveVersions(client *sr.Client, subject string) ([]int, error) {
	versions, err := client.SubjectVersions(r.ctx, subject)
	if isNotFound(err) {
		return nil, nil
	}
	slices.Sort(versions)
	return versions, registryProblem(err)
}

// subjectPlan is what the deletion of a subject or of a version affects.
type subjectPlan struct {
	Versions []int  `json:"versions"`
	Warning  string `json:"warning"` // about a topic that validates by the subject
}

func (r *request) planSubjectDeletion(client *sr.Client, subject string) (subjectPlan, error) {
	versions, err := r.liveVersions(client, subject)

	r, cancel := r.detail()
	defer cancel()
	return subjectPlan{array(versions), r.sentence(topics.SubjectDeletionWarning(r.ctx, r.kafka, subject, false))}, err
}

func getSubjectPlan(r *request) (any, error) {
	client, err := r.registryClient()
	if err != nil {
		return nil, err
	}
	return r.planSubjectDeletion(client, r.query.Get("name"))
}

type subjectDeletion struct {
	target
	Previewed *subjectPlan
}

// deleteSubject soft-deletes all versions. The UI deletes none permanently, so records stay readable.
func deleteSubject(r *request, in subjectDeletion) (string, error) {
	client, err := r.openToDelete(in)
	if err != nil {
		return "", unsent(err)
	}
	_, err = client.DeleteSubject(r.ctx, in.Name, sr.SoftDelete)
	return "Soft-deleted subject " + in.Name + ".", registryProblem(err)
}

type versionDeletion struct {
	subjectDeletion
	Version int
}

func (d versionDeletion) resource() string {
	if d.Name == "" {
		return ""
	}
	return fmt.Sprintf("%s version %d", d.Name, d.Version)
}

func deleteVersion(r *request, in versionDeletion) (string, error) {
	// A registry takes -1 for the latest version, which may be newer than the one that the person saw.
	if in.Version < 1 {
		return "", invalid("Name the version by its number.")
	}
	client, err := r.openToDelete(in.subjectDeletion)
	if err != nil {
		return "", unsent(err)
	}

	err = client.DeleteSchema(r.ctx, in.Name, in.Version, sr.SoftDelete)
	return fmt.Sprintf("Soft-deleted version %d of %s.", in.Version, in.Name), registryProblem(err)
}

func (r *request) openToDelete(subject subjectDeletion) (*sr.Client, error) {
	if err := subject.confirmed(); err != nil {
		return nil, err
	}
	client, err := r.openSubject(subject.Name, acl.Delete)
	if err != nil {
		return nil, err
	}
	if err := r.rejectAlias(client, subject.Name); err != nil || subject.Previewed == nil {
		return client, err
	}

	plan, err := r.planSubjectDeletion(client, subject.Name)
	if err == nil && (!slices.Equal(plan.Versions, subject.Previewed.Versions) || plan.Warning != subject.Previewed.Warning) {
		err = changedSincePreview("The subject or its topic has changed")
	}
	return client, err
}
