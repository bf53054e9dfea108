package catalog

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"math"
	"slices"

	"barnabas/internal/protocol/problem"
	"barnabas/internal/schema"
	"barnabas/internal/security/acl"
)

// CopyPath is the route that takes a Copy and returns a Copied.
const CopyPath = "v1/barnabas/copy"

// Copy is a part of what another registry has. Applying it twice changes nothing.
type Copy struct {
	// Source names the other registry, without credentials. Only a Cutover may omit it, which
	// means that the source can no longer be read.
	Source   string           `json:"source"`
	Versions []CopiedVersion  `json:"versions,omitempty"`
	Settings []CopiedSettings `json:"settings,omitempty"`
	DryRun   bool             `json:"dryRun,omitempty"`
	// Cutover lets this registry give out ids again.
	Cutover bool `json:"cutover,omitempty"`
}

// CopiedVersion is a version as Confluent's API returns it.
type CopiedVersion struct {
	Subject    string          `json:"subject"`
	Version    int             `json:"version"`
	ID         int             `json:"id"`
	GUID       string          `json:"guid,omitempty"`
	Format     schema.Format   `json:"schemaType,omitempty"`
	References []Reference     `json:"references,omitempty"`
	Metadata   *Metadata       `json:"metadata,omitempty"`
	Rules      json.RawMessage `json:"ruleSet,omitempty"`
	Text       string          `json:"schema"`
	Deleted    bool            `json:"deleted,omitempty"`
}

// ContextID returns the version's id with its context.
func (v *CopiedVersion) ContextID() ContextID { return ContextID{contextOf(v.Subject), v.ID} }

// CopiedSettings is the rest of what the source has for a subject or a context.
type CopiedSettings struct {
	Scope  string `json:"scope"`
	Config Config `json:"config,omitempty"`
	Mode   string `json:"mode,omitempty"`
	// Numbers has the first and last number of each run of the subject's versions.
	Numbers [][2]int `json:"numbers,omitempty"`
	// HighestID is that of a context, including the ids of permanently deleted schemas.
	HighestID int `json:"highestId,omitempty"`
}

// Copied is the result of a Copy. If it has conflicts, nothing was changed.
type Copied struct {
	Added     int      `json:"added_versions"`
	Updated   int      `json:"updated_versions"` // soft-deleted, or no longer so
	Settings  int      `json:"changed_settings"`
	Conflicts []string `json:"conflicts,omitempty"`
	Warnings  []string `json:"warnings,omitempty"`
	// Open is set if an earlier copy had not been cut over.
	Open bool `json:"was_open"`
	// Interrupts is set if this registry had schemas, and was taking new ones.
	Interrupts bool `json:"interrupts,omitempty"`
}

// CopyState reports whether another registry was ever copied here, and whether that awaits its cutover.
func (c *Catalog) CopyState() (begun, open bool) { return c.copyBegun, c.copySource != "" }

// checkNotCopying rejects a new version while the source of a copy may still give out ids.
func (c *Catalog) checkNotCopying() error {
	if c.copySource == "" {
		return nil
	}
	return Errorf(NotPermitted, "The registry takes no new schemas while it is a copy of %s, which may give out the "+
		"same ids. Register them there, or end the copy with barnabas schemas copy --from %[1]s --cutover --bootstrap-server HOST:PORT", problem.Quote(c.copySource))
}

// Copy makes this registry agree with a part of another. Schemas are stored as they are, even if
// they would be rejected as new ones, and no version is ever removed.
func (q *Request) Copy(c Copy) (Copied, error) {
	if err := q.checkCopy(c); err != nil {
		return Copied{}, err
	}
	if c.Source == "" {
		q.cutOverBlind()
	} else if !c.Cutover && q.copySource != c.Source {
		q.write(key{Type: noopKey, Subject: copySubject}, marshal(markValue{Source: c.Source}))
	}
	result := Copied{Open: q.copySource != "", Interrupts: q.copySource == "" && q.versions > 0}
	if err := q.copyVersions(c.Versions, &result); err != nil {
		return Copied{}, err
	}
	for _, s := range c.Settings {
		q.copySettings(s, &result)
	}
	if c.Cutover && q.copySource != "" {
		// Not a tombstone, which a broker that was away could miss.
		q.write(key{Type: noopKey, Subject: copySubject}, marshal(markValue{}))
	}
	if c.DryRun || len(result.Conflicts) > 0 {
		q.Records = nil
	}
	q.limitRecords()
	return result, nil
}

// checkCopy asks for the permissions that an import needs.
func (q *Request) checkCopy(c Copy) error {
	if err := q.authorize(acl.AlterConfigs, ""); err != nil {
		return err
	}
	onlyCutover := c.Cutover && len(c.Versions)+len(c.Settings) == 0
	if (c.Source == "" && !onlyCutover) || len(c.Source) > maxSubjectBytes {
		return Errorf(NotPermitted, "A copy needs a source of at most %d bytes", maxSubjectBytes)
	}
	for _, v := range c.Versions {
		if err := cmp.Or(checkSubject(v.Subject), q.authorize(acl.Write, v.Subject)); err != nil {
			return err
		}
		inRange := v.ID >= 0 && v.Version > 0 && max(v.ID, v.Version) <= math.MaxInt32
		if !inRange || v.Text == "" {
			return Errorf(InvalidSchema, "Version %d of subject '%s' needs a schema, a valid number and a valid id",
				v.Version, v.Subject)
		}
	}
	for _, s := range c.Settings {
		if err := cmp.Or(checkScope(s.Scope), q.authorize(acl.AlterConfigs, s.Scope)); err != nil {
			return err
		}
		if s.HighestID > math.MaxInt32 {
			return Errorf(InvalidSchema, "An id is at most %d", math.MaxInt32)
		}
	}
	return nil
}

// cutOverBlind leaves a gap for the ids that the source gave out after the last copy.
func (q *Request) cutOverBlind() {
	if q.copySource != "" {
		q.skipIDs()
	}
}

func (c *CopiedVersion) version() *version {
	d := &definition{format: cmp.Or(c.Format, schema.Avro), text: c.Text, references: c.References, metadata: c.Metadata}
	if string(c.Rules) != "null" {
		d.rules = c.Rules
	}
	guid, stated := parseGUID(c.GUID)
	if !stated {
		guid = d.digest()
	}
	d.guid = guid
	return &version{SubjectVersion: SubjectVersion{c.Subject, c.Version}, definition: d, id: c.ID, deleted: c.Deleted}
}

func (q *Request) copyVersions(versions []CopiedVersion, result *Copied) error {
	added := map[ContextID]*version{}
	var written pending
	for i := range versions {
		v := versions[i].version()
		holder := added[v.contextID()]
		where := "also at the source"
		if held := q.ids[v.contextID()]; len(held) > 0 {
			holder = held[0]
			where = "here"
		}
		if holder != nil {
			same, err := q.sameText(holder, q, v)
			if err != nil {
				return err
			}
			sameImports := slices.Equal(sortedReferences(holder.references), sortedReferences(v.references))
			if !same || !sameImports || hasRules(holder.rules) != hasRules(v.rules) {
				result.Conflicts = append(result.Conflicts, fmt.Sprintf("id %d is %s at the source, but another schema %s: %s",
					v.id, v.describe(), where, q.describeIfReadable(holder)))
				continue
			}
			v.definition = holder.definition // other registries reject two texts for one id
		}

		switch old := q.at(v.SubjectVersion); {
		case old == nil:
			added[v.contextID()] = v
			q.writeVersion(v, &written)
			result.Added++
		case old.id != v.id:
			result.Conflicts = append(result.Conflicts, fmt.Sprintf("%s has id %d at the source, but id %d here",
				v.describe(), v.id, old.id))
		case old.deleted != v.deleted:
			updated := *old
			updated.deleted = v.deleted
			q.writeVersion(&updated, &written)
			result.Updated++
		}
	}
	return q.checkBudget(written.bytes)
}

func (v SubjectVersion) describe() string {
	return fmt.Sprintf("version %d of subject %s", v.Version, v.Subject)
}

func (q *Request) describeIfReadable(v *version) string {
	if !q.mayRead(v.Subject) {
		return "one of a subject that you may not read"
	}
	return v.describe()
}

func (q *Request) copySettings(s CopiedSettings, result *Copied) {
	context, name := split(s.Scope)
	if name == "" {
		q.reserve(context, s.HighestID)
	}

	config := maps.Clone(s.Config)
	maps.DeleteFunc(config, func(field string, value json.RawMessage) bool {
		return configFields[field] == nil || string(value) == "null"
	})
	if err := config.checkEnforced(); err != nil {
		result.Warnings = append(result.Warnings, fmt.Sprintf("the config of %s must be changed after the cutover, "+
			"before it takes new versions: %v", cmp.Or(s.Scope, "the registry"), err))
	}

	_, configured := q.configs[s.Scope]
	switch {
	case len(config) == 0 && configured:
		q.tombstone(key{Type: configKey, Subject: s.Scope})
		result.Settings++
	case len(config) > 0 && string(marshal(config)) != string(marshal(q.configs[s.Scope])):
		q.writeConfig(s.Scope, config)
		result.Settings++
	}
	if !isTopLevel(s.Scope) { // operators make the source read-only for the cutover
		q.copyMode(s, result)
	}

	for _, v := range Live.of(q.subjects[s.Scope]) {
		listed := func(r [2]int) bool { return r[0] <= v.Version && v.Version <= r[1] }
		if !slices.ContainsFunc(s.Numbers, listed) {
			result.Warnings = append(result.Warnings, v.describe()+" is not at the source, and stays here")
		}
	}
}

// copyMode leaves out IMPORT, which describes a migration into the source.
func (q *Request) copyMode(s CopiedSettings, result *Copied) {
	mode := s.Mode
	if mode == importMode || !slices.Contains(modes, mode) {
		mode = ""
	}
	if mode == q.modes[s.Scope] {
		return
	}
	result.Settings++
	if mode == "" {
		q.tombstone(key{Type: modeKey, Subject: s.Scope})
	} else {
		q.writeMode(s.Scope, mode)
	}
}
