package api

import (
	"cmp"
	"encoding/json"
	"fmt"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"barnabas/internal/protocol/command"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/service/forwarding"
	"barnabas/internal/sys/audit"
)

// auditCommand records a command that changes something. That includes those between brokers,
// which anybody with ClusterAction can send.
func (b *Broker) auditCommand(q *Request, spec *command.Spec, request, response []byte, code wire.Code) {
	if b.Audit == nil || !spec.Changes || q.Conn.unaudited {
		return
	}
	t := &trail{log: b.Audit, actor: q.actor(), action: spec.Name, code: code, hasCode: true}
	t.fromBroker = b.isBrokersStep(q, spec.Access == command.ClusterAction)
	if forwarding.Describe(forwardedTrail{t}, spec.Name, request, response) {
		t.record()
		return
	}

	due := true
	switch {
	case slices.Contains(RoutineCommands, spec.Name):
		t.sampling, due = b.sampleRoutine(q, spec.Name)
	case spec.Access == command.ClusterAction && b.LooksLikeBroker(q.Conn, q.ClientID):
		// A broker retries a step until every other has done it. Only exact repeats are left out.
		key := fmt.Sprintf("%d %s %d %s", q.Conn.ID, spec.Name, code, request)
		t.sampling.suppressed, due = b.Audit.Repeated(key, repeatsPerConnection)
	}
	if !due {
		return
	}

	t.command(spec.Name, request)
	if code == wire.None && spec.Finished != nil && !spec.Finished(response) {
		if _, first := b.Audit.Repeated(t.actor.Principal+" "+spec.Name+" "+string(request), 1); !first {
			return
		}
		t.unfinished = true
	}
	t.record()
}

// forwardedTrail implements forwarding.Trail.
type forwardedTrail struct{ *trail }

func (t forwardedTrail) Value(topic, name string, value any) { t.topic(topic).set(name, value) }

func (t forwardedTrail) Result(topic, partition string, code wire.Code) {
	if partition == "" {
		t.topic(topic).result(int16(code))
	} else {
		t.topic(topic).partResult(partition, int16(code))
	}
}

// command adds the change that a command of the table asks for.
func (t *trail) command(name string, request []byte) {
	spec := command.Lookup(name)
	t.action = name
	c := t.another(cmp.Or(spec.Resource, "cluster"), "")
	in := reflect.New(spec.Request).Interface()
	if json.Unmarshal(request, in) == nil {
		c.setRequest(in)
	}
}

// setRequest adds the fields that a command's request sets, and takes the resource's name from it.
func (c *change) setRequest(request any) {
	v := reflect.Indirect(reflect.ValueOf(request))
	if v.Kind() == reflect.String {
		c.name = v.String()
		return
	}
	c.setField("", v)
}

// secretField hides a field whose author forgot its tag.
var secretField = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`(?i)secret|passw|passphrase|credential|token|properties`)
})

func (c *change) setField(path string, v reflect.Value) {
	if !v.IsValid() || !v.CanInterface() {
		return
	}
	if at, isTime := v.Interface().(time.Time); isTime {
		c.set(cmp.Or(path, "time"), at.Format(time.RFC3339Nano))
		return
	}
	if v.Kind() == reflect.Pointer {
		c.setField(path, v.Elem())
		return
	}
	if v.Kind() != reflect.Struct {
		c.setElements(cmp.Or(path, "request"), v)
		return
	}

	for i := range v.NumField() {
		field, value := v.Type().Field(i), v.Field(i)
		name, options, _ := strings.Cut(field.Tag.Get("json"), ",")
		// A number that is always sent, such as a partition, is meant even if it is 0.
		isMeant := !value.IsZero() || (value.CanInt() && name != "" && !strings.Contains(options, "omit"))
		if !field.IsExported() || name == "-" || !isMeant {
			continue
		}

		inner := path
		if !field.Anonymous {
			inner = strings.TrimPrefix(path+"."+strings.ToLower(cmp.Or(name, field.Name)), ".")
		}
		switch tag := field.Tag.Get("audit"); {
		case tag == "-":
		case tag == "secret" || secretField().MatchString(field.Name):
			c.set(inner, audit.Hidden)
		case tag == "resource" && value.Kind() == reflect.String && cmp.Or(c.name, value.String()) == value.String():
			c.name = value.String()
		default:
			c.setField(inner, value)
		}
	}
}

// setElements descends into a collection of anything but plain values, since that may have secrets.
func (c *change) setElements(path string, v reflect.Value) {
	isCollection := v.Kind() == reflect.Slice || v.Kind() == reflect.Map
	if !isCollection || v.Type().Elem().Kind() == reflect.String || v.Type().Elem().Kind() <= reflect.Float64 {
		c.set(path, v.Interface())
		return
	}
	for key, element := range v.Seq2() {
		c.setField(fmt.Sprint(path, ".", key), element)
	}
}
