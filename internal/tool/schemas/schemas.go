package schemas

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"strconv"
	"strings"
	"text/tabwriter"
	"time"

	"barnabas/internal/operation/registries"
	"barnabas/internal/operation/topics"
	"barnabas/internal/schema"
	"barnabas/internal/tool/cli"

	"github.com/twmb/franz-go/pkg/sr"
)

// registryTimeout outlasts the registry's own, whose error names the cause.
const registryTimeout = 30 * time.Second

// schemasCall is one run of the command.
type schemasCall struct {
	*cli.Call
	ctx      context.Context
	registry *sr.Client
	subject  string
	version  int // 0 if none is given, -1 for the latest
	schema   sr.Schema
	level    sr.CompatibilityLevel
}

func runSchemas(c *cli.Call) error {
	s := &schemasCall{Call: c}
	if err := s.parse(); err != nil {
		return err
	}

	if c.Args.Has("accept-loss") {
		return acceptSchemaLoss(c)
	}
	if c.Args.Has("permanent") {
		if err := c.Confirm("Delete permanently from subject " + s.subject + "?"); err != nil {
			return err
		}
	}

	if err := s.connect(); err != nil {
		return err
	}
	if c.Args.Has("copy") {
		return s.copy() // it bounds each of its requests
	}

	ctx, cancel := context.WithTimeout(c.Context, registryTimeout)
	defer cancel()
	params := []sr.Param{sr.Verbose}
	for name, param := range map[string]sr.Param{"normalize": sr.Normalize, "deleted": sr.ShowDeleted} {
		if c.Args.Has(name) {
			params = append(params, param)
		}
	}
	s.ctx = sr.WithParams(ctx, params...)

	for name, action := range map[string]func() error{"list": s.list, "describe": s.describe, "register": s.register,
		"check": s.check, "delete": s.delete, "set-compatibility": s.setCompatibility} {
		if c.Args.Has(name) {
			return explainRegistry(action())
		}
	}
	return cli.ErrUnhandledAction
}

// parse checks that there is exactly one action and that the options suit it. It stores the
// subject, the level and the version in s, and for register and check it reads the schema's file.
func (s *schemasCall) parse() (err error) {
	a := s.Args
	if actions := s.Command.ActionWords(); a.Count(actions...) != 1 {
		return cli.Usage("Choose one action: %s.", cli.JoinOr(actions))
	}
	if len(a.Rest) > 0 {
		return cli.Usage("Unexpected argument %q.", a.Rest[0])
	}

	for _, o := range []struct {
		name string
		with []string
	}{
		{"schema-version", []string{"describe", "delete", "check"}}, {"id", []string{"describe"}}, {"permanent", []string{"delete"}},
		{"deleted", []string{"list", "describe"}}, {"file", []string{"register", "check"}}, {"type", []string{"register", "check"}},
		{"reference", []string{"register", "check"}}, {"normalize", []string{"register", "check"}},
		{"import-path", []string{"register", "check"}}, {"level", []string{"set-compatibility"}},
		{"dry-run", []string{"delete", "copy", "accept-loss"}},
	} {
		if a.Has(o.name) && a.Count(o.with...) == 0 {
			return cli.Usage("--%s is only for %s.", o.name, cli.JoinOr(o.with))
		}
	}
	if err := checkCopyOptions(a); err != nil {
		return err
	}

	if s.subject, err = a.One("subject"); err != nil {
		return err
	}
	if s.subject == "" && (a.Has("subject") || a.Count("list", "id", "set-compatibility", "copy", "accept-loss") == 0) {
		return cli.Usage("Name a subject.")
	}

	if a.Has("set-compatibility") {
		if s.level, err = parseLevel(a); err != nil {
			return err
		}
	}
	if a.Has("schema-version") {
		if s.version, err = parseSchemaVersion(a.Text("schema-version")); err != nil {
			return err
		}
	}

	if a.Count("register", "check") > 0 {
		return cmp.Or(a.Require("file"), s.readSchema())
	}
	return a.Exclude("id", "schema-version")
}

// parseLevel reads --level, or the value of the action if that was written as an option.
func parseLevel(a *cli.Args) (level sr.CompatibilityLevel, err error) {
	text := cmp.Or(a.Text("level"), a.Text("set-compatibility"))
	switch {
	case a.Has("level") && len(a.All("set-compatibility")) > 0:
		return 0, cli.Usage("The level is given twice.")
	case text == "":
		return 0, cli.Usage("--level is missing.")
	case level.UnmarshalText([]byte(text)) != nil || level == 0:
		return 0, cli.Terse("Invalid compatibility level %q. Use NONE, or BACKWARD, FORWARD or FULL with or without _TRANSITIVE.", text)
	}
	return level, nil
}

func parseSchemaVersion(text string) (int, error) {
	if text == "latest" {
		return -1, nil
	}
	n, err := strconv.Atoi(text)
	if err != nil || n <= 0 {
		return 0, cli.Usage("Invalid version %q: expected a positive number or latest.", text)
	}
	return n, nil
}

func (s *schemasCall) readSchema() error {
	path, err := s.Args.One("file")
	if err != nil {
		return err
	}

	format := cmp.Or(schema.Format(strings.ToUpper(s.Args.Text("type"))), schema.FormatOf(path))
	if format == "" || s.schema.Type.UnmarshalText([]byte(format)) != nil {
		return cli.Usage("Give --type AVRO, PROTOBUF or JSON.")
	}
	for _, text := range s.Args.All("reference") {
		name, target, _ := strings.Cut(text, "=")
		colon := strings.LastIndexByte(target, ':')
		if name == "" || colon <= 0 {
			return cli.Usage("Invalid --reference %q: expected NAME=SUBJECT:VERSION.", text)
		}
		version, err := parseSchemaVersion(target[colon+1:])
		if err != nil {
			return err
		}
		s.schema.References = append(s.schema.References, sr.SchemaReference{Name: name, Subject: target[:colon], Version: version})
	}

	in := s.In
	if path != "-" {
		file, err := os.Open(path)
		if err != nil {
			return err
		}
		defer file.Close()
		in = file
	}
	source, err := schema.ReadSource(in, path, format)
	s.schema.Schema = source.Text
	return err
}

func (s *schemasCall) connect() error {
	props, err := cli.ReadProperties(s.Args.Text("command-config"))
	if err != nil {
		return err
	}
	if props[schema.URLProperty] = cmp.Or(s.Args.Text("registry-url"), props[schema.URLProperty]); props[schema.URLProperty] == "" {
		if err := s.Args.Require("bootstrap-server"); err != nil {
			return err
		}
		k, err := s.Connect(s.Args.Text("bootstrap-server"), props)
		if err != nil {
			return err
		}
		defer k.Close()
		if props, err = registries.Find(s.Context, k, props); err != nil {
			return err
		}
		if s.Args.Has("delete") {
			if warning := topics.SubjectDeletionWarning(s.Context, k, s.subject, s.Args.Has("permanent")); warning != "" {
				s.Warnf("%s", warning)
			}
		}
	}
	registry, err := registries.New(props)
	if err != nil {
		return err
	}
	if registry == nil {
		return cli.NoRegistry("For another registry, give --registry-url URL.")
	}
	s.registry = registry.Client()
	return nil
}

func explainRegistry(err error) error {
	response, ok := errors.AsType[*sr.ResponseError](err)
	switch {
	case !ok:
		return err
	case response.StatusCode == http.StatusUnauthorized:
		return errors.New("the schema registry requires a login; set basic.auth.user.info or bearer.auth.token in --command-config")
	case response.Message == "":
		return fmt.Errorf("the schema registry responded with status %d", response.StatusCode)
	}
	return errors.New(response.Message)
}

// print writes document with --output json, and otherwise the text.
func (s *schemasCall) print(document any, format string, args ...any) error {
	if s.JSON {
		return s.PrintJSON(document)
	}
	_, err := fmt.Fprintf(s.Out, format, args...)
	return err
}

func (s *schemasCall) list() error {
	if s.subject == "" {
		subjects, err := s.registry.Subjects(s.ctx)
		if err != nil {
			return err
		}
		return s.print(subjects, "%s", strings.Join(append(subjects, ""), "\n"))
	}
	versions, err := s.registry.Schemas(s.ctx, s.subject)
	if err != nil {
		return err
	}
	var text strings.Builder
	table := tabwriter.NewWriter(&text, 0, 0, 2, ' ', 0)
	fmt.Fprintln(table, "VERSION\tID\tTYPE")
	for _, v := range versions {
		fmt.Fprintf(table, "%d\t%d\t%s\n", v.Version, v.ID, v.Type)
	}
	_ = table.Flush() // a builder never fails
	return s.print(versions, "%s", &text)
}

func (s *schemasCall) describe() error {
	id, byID, err := s.Args.Integer("id", 32)
	if err != nil {
		return err
	}
	found := sr.SubjectSchema{ID: int(id)}
	if byID {
		found.Schema, err = s.registry.SchemaByID(sr.WithParams(s.ctx, sr.Subject(s.subject)), found.ID)
	} else {
		found, err = s.registry.SchemaByVersion(s.ctx, s.subject, cmp.Or(s.version, -1))
	}
	if err != nil {
		return err
	}
	return s.print(found, "%s\n", strings.TrimSuffix(found.Schema.Schema, "\n"))
}

func (s *schemasCall) delete() (err error) {
	if s.DryRun() {
		return s.previewDelete()
	}
	how, verb, versions := sr.DeleteHow(s.Args.Has("permanent")), "Soft-deleted", []int{s.version}
	if how == sr.HardDelete {
		verb = "Permanently deleted"
	}
	if s.version < 0 {
		ctx := s.ctx
		if how == sr.HardDelete {
			ctx = sr.WithParams(ctx, sr.ShowDeleted)
		}
		latest, err := s.registry.SchemaByVersion(ctx, s.subject, -1)
		if err != nil {
			return err
		}
		versions[0] = latest.Version
	}
	if s.version == 0 {
		versions, err = s.registry.DeleteSubject(s.ctx, s.subject, how)
	} else {
		err = s.registry.DeleteSchema(s.ctx, s.subject, versions[0], how)
	}
	if err != nil {
		return err
	}
	return s.print(map[string]any{"subject": s.subject, "versions": versions}, "%s versions %v of subject %s.\n", verb, versions, s.subject)
}

func (s *schemasCall) setCompatibility() error {
	if err := s.registry.SetCompatibility(s.ctx, sr.SetCompatibility{Level: s.level}, s.subject)[0].Err; err != nil {
		return err
	}
	return s.print(map[string]any{"subject": s.subject, "compatibility": s.level},
		"The compatibility level of %s is %s.\n", cmp.Or(s.subject, "subjects without their own"), s.level)
}
