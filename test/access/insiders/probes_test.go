//go:build interop

package insiders

import (
	"context"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"os"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"time"

	"barnabas/internal/protocol/adminreq"
	"barnabas/internal/protocol/command"
	"barnabas/test/support/fixture"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// prober sends one party's generated requests, and checks every response. It takes the APIs, commands and routes
// from their tables, so a new one is covered without a change here.
type prober struct {
	*world
	as     *party
	random *rand.Rand
	broker *kgo.Broker
}

// listed returns the first group of each match in a file of the repository.
func (p *prober) listed(file, pattern string) (all []string) {
	text, err := os.ReadFile("../../../" + file)
	for _, match := range regexp.MustCompile(pattern).FindAllStringSubmatch(string(text), -1) {
		all = append(all, match[1])
	}
	if len(all) == 0 {
		p.t.Errorf("%s has nothing that matches %s (%v)", file, pattern, err)
	}
	return all
}

// names returns those of the topics, groups, transactions and users of some parties.
func names(parties ...*party) (all []string) {
	for _, p := range parties {
		all = append(append(all, p.topics...), p.group, p.transactionalID, p.user)
	}
	return all
}

func pick[T any](random *rand.Rand, values ...T) T { return values[random.IntN(len(values))] }

// fill gives a request random names, and leaves some of its lists null, which often selects everything.
func (p *prober) fill(v reflect.Value, field string, names []string) {
	switch {
	case field == "Version" || field == "UnknownTags":
	case field == "TopicID" && v.Kind() == reflect.Array && slices.Contains(names, p.as.user): // as for the names, not to destroy
		v.Set(reflect.ValueOf(pick(p.random, append(slices.Clone(p.topicIDs), [16]byte{})...)))
	case v.Kind() == reflect.Struct:
		if defaults := v.Addr().MethodByName("Default"); defaults.IsValid() {
			defaults.Call(nil)
		}
		for i := range v.NumField() {
			if v.Type().Field(i).IsExported() {
				p.fill(v.Field(i), v.Type().Field(i).Name, names)
			}
		}
	case v.Kind() == reflect.Slice && p.random.IntN(3) > 0:
		v.Set(reflect.MakeSlice(v.Type(), 1, 1))
		p.fill(v.Index(0), field, names)
	case v.Kind() == reflect.Pointer && p.random.IntN(3) > 0:
		v.Set(reflect.New(v.Type().Elem()))
		p.fill(v.Elem(), field, names)
	case v.Kind() == reflect.String && nameField.MatchString(field):
		v.SetString(pick(p.random, names...))
	case v.Kind() == reflect.Bool:
		v.SetBool(p.random.IntN(2) == 0)
	case v.Kind() == reflect.Int8 && field == "ResourceType":
		v.SetInt(pick[int64](p.random, 1, 2, 4, 32))
	case v.Kind() == reflect.Int32 && strings.HasSuffix(field, "MaxBytes"):
		v.SetInt(1 << 20)
	}
}

var (
	nameField = regexp.MustCompile(`^(Topic|Group|GroupID|TransactionalID|ResourceName|CoordinatorKey|Name)s?$`)
	// destructive requests get only the names of others, so that the party keeps what it has.
	destructive = regexp.MustCompile(`Delete|Alter|InitProducerID|EndTxn`)
)

func (p *prober) kafka() {
	const rounds = 12
	others := slices.DeleteFunc(p.parties(), func(other *party) bool { return other == p.as })
	served := 0
	for key := range int16(kmsg.MaxKey + 1) {
		if kmsg.RequestForKey(key) == nil || key == kmsg.SASLHandshake.Int16() || key == kmsg.SASLAuthenticate.Int16() {
			continue
		}
		pool := names(p.parties()...)
		if destructive.MatchString(kmsg.NameForKey(key)) {
			pool = names(pick(p.random, others...))
		}

		for range rounds {
			request := kmsg.RequestForKey(key)
			p.fill(reflect.ValueOf(request).Elem(), "", pool)
			if p.send(request) {
				served++
			}
		}
	}
	if served < 50*rounds {
		p.t.Errorf("the broker responded to %d requests of %s, want at least %d", served, p.as.user, 50*rounds)
	}

	for _, name := range names(p.parties()...) {
		why := kmsg.NewPtrDescribeClusterRequest()
		why.UnknownTags.Set(command.Tag, fmt.Appendf(nil, "%s %q", adminreq.WhyCommand, name))
		p.send(why)

		p.send(&kmsg.IncrementalAlterConfigsRequest{ValidateOnly: true, Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
			ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: p.as.group,
			Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: "errors.deadletterqueue.topic.name", Value: &name}},
		}}})
	}
}

// send reports whether the broker responded.
func (p *prober) send(request kmsg.Request) bool {
	ctx, cancel := context.WithTimeout(p.t.Context(), time.Minute)
	defer cancel()
	response, err := p.broker.Request(ctx, request)
	if err != nil {
		return false
	}
	request.SetVersion(response.GetVersion())
	p.check(p.as, kmsg.NameForKey(request.Key()), string(request.AppendTo(nil)), string(response.AppendTo(nil)))
	return true
}

func (p *prober) commands() {
	for _, name := range p.listed("docs/reference/admin-requests.md", "(?m)^\\| `(\\S+)` \\|[^|]*\\|[^|]*\\| no \\|") {
		requests := []any{struct{}{}, map[string]any{"failing": true, "totals": true, "usage": true}}
		for _, resource := range names(p.parties()...) {
			requests = append(requests, resource, []string{resource},
				map[string]any{"topic": resource, "topics": []string{resource}, "group": resource, "clients": true})
		}

		for _, request := range requests {
			var response json.RawMessage
			err := command.Call(p.t.Context(), p.broker.Request, name, request, &response)
			p.check(p.as, "the command "+name, fmt.Sprint(request), fmt.Sprint(string(response), err))
		}
	}
}

func (p *prober) schemaRegistry() {
	for _, route := range p.listed("internal/registry/routes.go", `\{"GET", "([^"]*)"`) {
		for i, topic := range slices.Concat(p.shop.topics, p.bank.topics) {
			path := strings.NewReplacer("{subject}", topic+"-value", "{id}", fmt.Sprint(i+1), "{version}", "latest", "{name}", topic).Replace(route)
			p.check(p.as, "the registry's /"+route, path, p.call(p.as, "GET", p.registry()+"/"+path+"?deleted=true", "", ""))
		}
	}
}

func (p *prober) restProxy() {
	for _, route := range p.listed("internal/restproxy/server.go", `"(/topics/\{topic\}[^"]*)"`) {
		for _, topic := range []string{p.shop.topics[2], p.bank.topics[2]} {
			path := strings.NewReplacer("{topic}", topic, "{partition}", "0").Replace(route)
			body := fmt.Sprintf(`{"value_schema_id": %d, "records": [{"value": {}}]}`, 1+p.random.IntN(len(p.topicIDs)))
			p.check(p.as, "the proxy's "+route, path, p.call(p.as, "POST", p.proxy+path, "", body))
		}
	}
	p.check(p.as, "the proxy's metrics", "", p.call(p.as, "GET", p.proxy+"/metrics", "", ""))
}

func (p *prober) webUI() {
	ui := "https://" + p.Address(1, fixture.UIPort)
	login := p.call(p.as, "POST", ui+"/api/login", "", fmt.Sprintf(`{"user": %q, "password": %q}`, p.as.user, password))
	token := regexp.MustCompile(`"token":"(.+?)"`).FindStringSubmatch(login)
	if token == nil {
		p.t.Errorf("the login of %s = %s, want a token", p.as.user, login)
		return
	}

	queries := []string{"", "kind=kafka&name=" + p.as.group, "kind=kafka&name=" + pick(p.random, p.parties()...).group}
	for _, topic := range []string{p.shop.topics[0], pick(p.random, p.shop.topics[1:]...), pick(p.random, p.bank.topics...)} {
		queries = append(queries, fmt.Sprintf("kind=topic&name=%s&topic=%[1]s&partition=0&offset=0&broker=1&path=/brokers/topics", topic))
	}
	seen := ""
	for _, route := range p.listed("internal/ui/server.go", `"GET (/api/[^"]+)"`) {
		for _, query := range queries {
			response := p.call(p.as, "GET", ui+route+"?"+query, token[1], "")
			p.check(p.as, "the UI's "+route, query, response)
			seen += response
		}
	}

	// A UI that rejects every request would pass otherwise.
	if contact := map[bool]string{true: p.bank.contact, false: p.shop.contact}[p.as == p.bank]; !strings.Contains(seen, contact) {
		p.t.Errorf("no page told %s of %s, want it on a topic's page", p.as.user, contact)
	}
}
