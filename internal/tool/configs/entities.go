package configs

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"barnabas/internal/config"
	"barnabas/internal/operation"
	"barnabas/internal/operation/quotas"
	"barnabas/internal/operation/users"
	"barnabas/internal/tool/cli"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// configReport is one entity's configuration.
type configReport struct {
	Kind    string        `json:"entityType"`
	Name    string        `json:"entityName"`
	Default bool          `json:"default,omitempty"`
	Configs []configEntry `json:"configs"`
}

type configEntry struct {
	Name      string   `json:"name"`
	Value     *string  `json:"value"`
	Sensitive bool     `json:"sensitive"`
	Source    string   `json:"source"`
	Synonyms  []string `json:"synonyms"`
}

// describeConfigs prints each resource as it is fetched, as Kafka's script does, so
// that earlier output remains when a later one fails.
func describeConfigs(c *cli.Call, client *kgo.Client, list []entity) error {
	admin := kadm.NewClient(client)
	switch list[0].kind {
	case "users", "clients", "ips":
		return describeQuotas(c, client, list)
	}

	e := list[0]
	var names []entity
	switch {
	case e.given:
		names = []entity{e}
	case e.kind == "topics":
		all, err := admin.ListTopicsWithInternal(c.Context)
		if err != nil {
			return err
		}
		for _, t := range all.Names() {
			names = append(names, entity{e.kind, t, true, false})
		}
	case e.kind == "groups":
		ids, err := configurableGroups(c, client)
		if err != nil {
			return err
		}
		for _, id := range ids {
			names = append(names, entity{e.kind, id, true, false})
		}
	case e.kind == "brokers":
		brokers, err := operation.LiveBrokers(c.Context, admin)
		if err != nil {
			return err
		}
		for _, id := range brokers.NodeIDs() {
			names = append(names, entity{e.kind, cli.Itoa(id), true, false})
		}
		names = append(names, entity{e.kind, "", true, true})
	}

	reports := []configReport{}
	for n, current := range fetchConfigs(c, client, names) {
		if !c.JSON {
			switch {
			case n.all:
				fmt.Fprintf(c.Out, "Default configs for %s in the cluster are:\n", n.kind)
			case c.Args.Has("all"):
				fmt.Fprintf(c.Out, "All configs for %s %s are:\n", strings.TrimSuffix(n.kind, "s"), n.name)
			default:
				fmt.Fprintf(c.Out, "Dynamic configs for %s %s are:\n", strings.TrimSuffix(n.kind, "s"), n.name)
			}
		}

		if current.err != nil {
			return current.err
		}
		entries := configEntries(n, current.configs, c.Args.Has("all"))
		reports = append(reports, configReport{n.kind, n.name, n.all, entries})
		if !c.JSON {
			for _, entry := range entries {
				fmt.Fprintf(c.Out, "  %s=%s sensitive=%t synonyms={%s}\n", entry.Name, orNull(entry.Value), entry.Sensitive, strings.Join(entry.Synonyms, ", "))
			}
		}
	}

	if c.JSON {
		return c.PrintJSON(map[string]any{"configs": reports})
	}
	return nil
}

func orNull(s *string) string {
	if s == nil {
		return "null"
	}
	return *s
}

var resourceTypes = map[string]kmsg.ConfigResourceType{
	"topics":         kmsg.ConfigResourceTypeTopic,
	"groups":         kmsg.ConfigResourceTypeGroupConfig,
	"brokers":        kmsg.ConfigResourceTypeBroker,
	"broker-loggers": kmsg.ConfigResourceTypeBrokerLogger,
}

// overrides reports whether a config is set for the entity itself.
func (e entity) overrides(k kadm.Config) bool {
	switch source := sourceNames[int8(k.Source)]; {
	case e.kind == "topics":
		return source == "DYNAMIC_TOPIC_CONFIG"
	case e.kind == "groups":
		return source == "DYNAMIC_GROUP_CONFIG"
	case e.kind == "brokers" && e.all:
		return source == "DYNAMIC_DEFAULT_BROKER_CONFIG"
	case e.kind == "brokers":
		return source == "DYNAMIC_BROKER_CONFIG"
	}
	return true
}

// configEntries returns the overrides of a topic, group or broker, or its whole configuration.
func configEntries(e entity, current []kadm.Config, all bool) []configEntry {
	entries := []configEntry{}
	for _, k := range current {
		if !all && !e.overrides(k) {
			continue
		}
		entry := configEntry{Name: k.Key, Value: k.Value, Sensitive: k.Sensitive, Source: sourceNames[int8(k.Source)], Synonyms: []string{}}
		for _, s := range k.Synonyms {
			entry.Synonyms = append(entry.Synonyms, sourceNames[int8(s.Source)]+":"+s.Key+"="+orNull(s.Value))
		}
		entries = append(entries, entry)
	}
	slices.SortFunc(entries, func(a, b configEntry) int { return strings.Compare(a.Name, b.Name) })
	return entries
}

func alterConfigs(c *cli.Call, client *kgo.Client, list []entity) error {
	change, err := readChange(c, list[0].kind)
	if err != nil {
		return err
	}
	switch list[0].kind {
	case "users", "clients", "ips":
		err = alterQuotas(c, client, list, change.set, change.remove)
	default:
		err = alterOverrides(c, client, list[0], change)
	}
	if err != nil {
		return err
	}
	if c.DryRun() {
		PreviewChanges(c, oldName(oldEntity(list)), change.set, change.remove)
		return c.EndDryRun(nil)
	}
	return updated(c, list[0])
}

func alterOverrides(c *cli.Call, client *kgo.Client, e entity, change Change) error {
	plan, err := planAlterations(c, client, []entity{e}, change)
	if err != nil {
		return err
	}
	if err := plan[0].send(c, client, c.DryRun()); err != nil {
		return err
	}

	listValidatingTopics(c, client, e, change)
	return nil
}

// missing is the error for keys to be deleted that are not set.
func missing(remove []string, set func(string) bool) error {
	var bad []string
	for _, k := range remove {
		if !set(k) {
			bad = append(bad, k)
		}
	}
	if bad != nil {
		return cli.Terse("Only a config that is set can be removed. Not set: %s.", strings.Join(bad, ", "))
	}
	return nil
}

// quotaTypes are the names of entity types in client quotas, in the order in
// which they are shown.
var quotaTypes = []struct{ kind, quota, shown, shownDefault string }{
	{"users", "user", "user-principal '%s'", "the default user-principal"},
	{"clients", "client-id", "client-id '%s'", "the default client-id"},
	{"ips", "ip", "ip '%s'", "the default ip"},
}

func fetchQuotas(c *cli.Call, client *kgo.Client, list []entity) ([]quotas.Quota, error) {
	filter := quotas.Filter{Strict: true}
	for _, e := range list {
		for _, q := range quotaTypes {
			if q.kind != e.kind {
				continue
			}
			part := kmsg.DescribeClientQuotasRequestComponent{EntityType: q.quota, MatchType: kmsg.QuotasMatchTypeAny}
			switch {
			case e.all:
				part.MatchType = kmsg.QuotasMatchTypeDefault
			case e.given:
				part.MatchType, part.Match = kmsg.QuotasMatchTypeExact, new(e.name)
			}
			filter.Parts = append(filter.Parts, part)
		}
	}

	found, err := quotas.Find(c.Context, client, filter)
	return found, operation.WithoutMessage(err)
}

func describeQuotas(c *cli.Call, client *kgo.Client, list []entity) error {
	found, err := fetchQuotas(c, client, list)
	if err != nil {
		return err
	}

	reports := []map[string]any{}
	for _, q := range found {
		names := q.Entity.Names()
		var shown, values []string
		for _, t := range quotaTypes {
			name, ok := names[t.quota]
			switch {
			case ok && name == nil:
				shown = append(shown, t.shownDefault)
			case ok:
				shown = append(shown, fmt.Sprintf(t.shown, *name))
			}
		}

		for _, k := range slices.Sorted(maps.Keys(q.Limits)) {
			values = append(values, k+"="+cli.JavaDouble(q.Limits[k]))
		}
		reports = append(reports, map[string]any{"entity": names, "quotas": q.Limits})
		if !c.JSON {
			fmt.Fprintf(c.Out, "Quota configs for %s are %s\n", strings.Join(shown, ", "), strings.Join(values, ", "))
		}
	}

	credentials, err := describeCredentials(c, kadm.NewClient(client), list)
	if err != nil {
		return err
	}
	if c.JSON {
		return c.PrintJSON(map[string]any{"quotas": reports, "credentials": credentials})
	}
	return nil
}

// describeCredentials shows SCRAM credentials when users alone are asked for.
func describeCredentials(c *cli.Call, admin *kadm.Client, list []entity) ([]map[string]any, error) {
	reports := []map[string]any{}
	if len(list) != 1 || list[0].kind != "users" || list[0].all {
		return reports, nil
	}

	var names []string
	if list[0].given {
		names = append(names, list[0].name)
	}
	users, err := admin.DescribeUserSCRAMs(c.Context, names...)
	if err != nil {
		return nil, err
	}

	for _, u := range users.Sorted() {
		if errors.Is(u.Err, kerr.ResourceNotFound) {
			continue
		}
		if u.Err != nil {
			return nil, operation.WithMessage(u.Err, u.ErrMessage)
		}

		var shown []string
		for _, i := range u.CredInfos {
			shown = append(shown, fmt.Sprintf("%s=iterations=%d", i.Mechanism, i.Iterations))
			reports = append(reports, map[string]any{"user": u.User, "mechanism": i.Mechanism.String(), "iterations": i.Iterations})
		}
		if !c.JSON {
			fmt.Fprintf(c.Out, "SCRAM credential configs for user-principal '%s' are %s\n", u.User, strings.Join(shown, ", "))
		}
	}
	return reports, nil
}

func alterQuotas(c *cli.Call, client *kgo.Client, list []entity, add map[string]string, remove []string) error {
	scrams, limits := map[string]string{}, map[string]string{}
	var dropScrams, dropQuotas []string
	for k, v := range add {
		if strings.HasPrefix(k, "SCRAM-") {
			scrams[k] = v
		} else {
			limits[k] = v
		}
	}
	for _, k := range remove {
		if strings.HasPrefix(k, "SCRAM-") {
			dropScrams = append(dropScrams, k)
		} else {
			dropQuotas = append(dropQuotas, k)
		}
	}

	hasCredentials := len(scrams)+len(dropScrams) > 0
	if hasCredentials && (len(list) != 1 || list[0].kind != "users" || list[0].all) {
		return cli.Terse("SCRAM credentials belong to one user. Select it with --user NAME alone.")
	}

	// Credentials and quotas take a request each. The quotas are validated first, because a command
	// that fails on them must not have changed a password.
	hasQuotas := len(limits)+len(dropQuotas) > 0
	var change quotas.Change
	if hasQuotas {
		var err error
		if change, err = planQuotas(c, client, list, limits, dropQuotas); err != nil {
			return err
		}
	}
	if hasQuotas && hasCredentials {
		const validateOnly = true
		if err := quotas.Alter(c.Context, client, change, validateOnly); err != nil {
			return err
		}
	}

	if hasCredentials {
		if err := alterCredentials(c, kadm.NewClient(client), list[0].name, scrams, dropScrams); err != nil {
			return err
		}
	}
	if !hasQuotas {
		return nil
	}
	return quotas.Alter(c.Context, client, change, c.DryRun())
}

// planQuotas checks the names and values of quotas, and returns the change without sending it.
func planQuotas(c *cli.Call, client *kgo.Client, list []entity, limits map[string]string, remove []string) (quotas.Change, error) {
	var e quotas.Entity
	kind := config.Clients
	for _, one := range list {
		for _, q := range quotaTypes {
			if q.kind == one.kind {
				part := quotas.Part{Type: q.quota}
				if !one.all {
					part.Name = new(one.name)
				}
				e = append(e, part)
			}
		}
		if one.kind == "ips" {
			kind = config.IPs
		}
	}

	var unknown []string
	for k := range limits {
		if !slices.Contains(quotaNames(kind), k) {
			unknown = append(unknown, k)
		}
	}
	if unknown != nil {
		slices.Sort(unknown)
		return quotas.Change{}, cli.Terse("There is no quota %s for %s. Choose %s.", cli.JoinOr(unknown), list[0].kind, cli.JoinOr(quotaNames(kind)))
	}

	if len(remove) > 0 {
		old, err := fetchQuotas(c, client, list)
		if err != nil {
			return quotas.Change{}, err
		}
		set := map[string]bool{}
		for _, q := range old {
			for key := range q.Limits {
				set[key] = true
			}
		}
		if err := missing(remove, func(k string) bool { return set[k] }); err != nil {
			return quotas.Change{}, err
		}
	}

	change := quotas.Change{Entity: e, Set: map[string]float64{}, Remove: remove}
	for _, k := range slices.Sorted(maps.Keys(limits)) {
		f, err := strconv.ParseFloat(limits[k], 64)
		if err != nil {
			return quotas.Change{}, cli.Terse("The quota %s takes a number, not %q.", k, limits[k])
		}
		change.Set[k] = f
	}
	return change, nil
}

func alterCredentials(c *cli.Call, admin *kadm.Client, user string, set map[string]string, remove []string) error {
	var upsert []kadm.UpsertSCRAM
	var drop []kadm.DeleteSCRAM
	for name, value := range set {
		m, err := parseMechanism(name)
		if err != nil {
			return err
		}
		password, iterations, err := parseCredential(name, value)
		if err != nil {
			return err
		}
		u, err := users.SaltPassword(user, password, m, iterations)
		if err != nil {
			return err
		}
		upsert = append(upsert, u)
	}

	for _, name := range remove {
		m, err := parseMechanism(name)
		if err != nil {
			return err
		}
		drop = append(drop, kadm.DeleteSCRAM{User: user, Mechanism: m})
	}

	if c.DryRun() { // this request has no form that only validates
		return nil
	}
	done, err := admin.AlterUserSCRAMs(c.Context, drop, upsert)
	if err != nil {
		return err
	}
	for _, r := range done {
		if r.Err != nil {
			return operation.WithMessage(r.Err, r.ErrMessage)
		}
	}
	return nil
}

func parseMechanism(name string) (kadm.ScramMechanism, error) {
	switch name {
	case "SCRAM-SHA-256":
		return kadm.ScramSha256, nil
	case "SCRAM-SHA-512":
		return kadm.ScramSha512, nil
	}
	return 0, cli.Terse("There is no mechanism %s. Choose SCRAM-SHA-256 or SCRAM-SHA-512.", name)
}

// parseCredential reads "iterations=8192,password=secret".
func parseCredential(name, value string) (password string, iterations int32, err error) {
	iterations = 4096
	for part := range strings.SplitSeq(value, ",") {
		k, v, _ := strings.Cut(part, "=")
		switch strings.TrimSpace(k) {
		case "password":
			password = v
		case "iterations":
			if iterations, err = cli.Atoi(v); err != nil || iterations < 4096 {
				return "", 0, cli.Terse("iterations must be an integer of at least 4096, as in [iterations=8192,password=secret]")
			}
		}
	}
	if password == "" {
		return "", 0, cli.Terse("Credentials need a password: %s=[iterations=8192,password=secret]", name)
	}
	return password, iterations, nil
}
