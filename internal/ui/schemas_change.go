package ui

import (
	"fmt"

	"barnabas/internal/security/acl"

	"github.com/twmb/franz-go/pkg/sr"
)

// schemaDraft is a subject's next version, to check or to register.
type schemaDraft struct {
	Name, Text string
	Format     sr.SchemaType
	References []sr.SchemaReference
}

func (d schemaDraft) resource() string { return d.Name }

func (d schemaDraft) schema() sr.Schema {
	return sr.Schema{Schema: d.Text, Type: d.Format, References: d.References}
}

func registerSchema(r *request, in schemaDraft) (string, error) {
	client, err := r.openSubject(in.Name, acl.Write)
	if err != nil {
		return "", err
	}
	if err := r.rejectAlias(client, in.Name); err != nil {
		return "", err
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
	Level sr.CompatibilityLevel
}

func setCompatibility(r *request, in compatibilityChange) (string, error) {
	if in.Level == 0 {
		return "", invalid("The compatibility level is missing.")
	}
	client, err := r.openSubject(in.Name, acl.AlterConfigs)
	if err != nil {
		return "", err
	}

	result := client.SetCompatibility(r.ctx, sr.SetCompatibility{Level: in.Level}, in.Name)[0]
	return fmt.Sprintf("The compatibility level of %s is %s.", in.Name, in.Level), registryProblem(result.Err)
}

// deleteSubject soft-deletes all versions. The UI deletes none permanently, so records stay readable.
func deleteSubject(r *request, in target) (string, error) {
	client, err := r.openToDelete(in)
	if err != nil {
		return "", err
	}
	_, err = client.DeleteSubject(r.ctx, in.Name, sr.SoftDelete)
	return "Soft-deleted subject " + in.Name + ".", registryProblem(err)
}

type versionDeletion struct {
	target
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
	client, err := r.openToDelete(in.target)
	if err != nil {
		return "", err
	}

	err = client.DeleteSchema(r.ctx, in.Name, in.Version, sr.SoftDelete)
	return fmt.Sprintf("Soft-deleted version %d of %s.", in.Version, in.Name), registryProblem(err)
}

func (r *request) openToDelete(subject target) (*sr.Client, error) {
	if err := subject.confirmed(); err != nil {
		return nil, err
	}
	client, err := r.openSubject(subject.Name, acl.Delete)
	if err != nil {
		return nil, err
	}
	return client, r.rejectAlias(client, subject.Name)
}
