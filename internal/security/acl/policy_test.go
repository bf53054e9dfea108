package acl

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
)

var alice = Subject{Principal: "User:alice", Host: "10.0.0.1"}

// policyOf builds topic ACLs from "name permission operation principal host;...".
// A name that ends in + is a prefix.
func policyOf(allowIfNoACL bool, text string) *Policy {
	lists := map[Pattern][]Entry{}
	p := NewPolicy([]string{"User:root"}, allowIfNoACL)
	for line := range strings.SplitSeq(text, ";") {
		f := strings.Fields(line)
		pattern := Pattern{Topic, Literal, f[0]}
		if name, ok := strings.CutSuffix(f[0], "+"); ok {
			pattern = Pattern{Topic, Prefixed, name}
		}
		lists[pattern] = append(lists[pattern], Entry{"User:" + f[3], f[4], valueOf[Operation](operationNames, f[2]), valueOf[Permission](permissionNames, f[1])})
		p = p.With(map[Pattern]List{pattern: {Entries: lists[pattern]}})
	}
	return p
}

func TestPermitted(t *testing.T) {
	for _, c := range []struct {
		acls         string
		allowIfNoACL bool
		want         Operations
		writesAny    bool
	}{
		{"orders Allow Write alice *", false, 1<<Write | 1<<Describe, true},
		{"orders Allow Write alice *; o+ Deny Write * *", false, 1 << Describe, false},
		{"o+ Allow Write alice *; orders Deny All alice *", false, 0, true},
		{"* Allow Read * 10.0.0.1; orders+ Deny Describe alice *", false, 1 << Read, false},
		{"orders Allow AlterConfigs alice *", false, 1<<AlterConfigs | 1<<DescribeConfigs, false},
		{"orders Allow All Alice *; orders Allow All alice 10.0.0.2", false, 0, false},
		{"*+ Allow All alice *; orders2+ Allow All alice *", false, 0, true},
		{"other Deny All alice *", true, allOperations, true},
		{"o+ Deny Read bob *", true, 0, true},
		{"* Deny Write * *", true, 0, false},
	} {
		p := policyOf(c.allowIfNoACL, c.acls)
		if got, writes := p.Permitted(alice, Topic, "orders"), p.PermitsAny(alice, Write, Topic); got != c.want || writes != c.writesAny {
			t.Errorf("%s: permitted %b, want %b; writes to any topic: %v", c.acls, got, c.want, writes)
		}
		if p.Permitted(Subject{Principal: "User:root"}, Topic, "orders") != allOperations {
			t.Errorf("%s restricts a super user", c.acls)
		}
	}
}

func TestIPv6HostsAreSpelledAsInJava(t *testing.T) {
	for host, want := range map[string]bool{"2001:db8:0:0:0:0:0:1": true, "2001:db8::1": false, "2001:DB8:0:0:0:0:0:1": false} {
		got := policyOf(false, "t Allow Read * "+host).Permitted(Subject{Principal: "User:a", Host: "2001:db8::1"}, Topic, "t").Has(Read)
		if got != want || HostCanMatch(host) != want {
			t.Errorf("host %s matches = %t, can match = %t; want %t for both", host, got, HostCanMatch(host), want)
		}
	}
}

func TestWithLeavesTheOldPolicyIntact(t *testing.T) {
	old := policyOf(false, "o+ Allow Read alice *")
	removal := map[Pattern]List{{Topic, Prefixed, "o"}: {}}
	next := old.With(removal)
	if old.Permitted(alice, Topic, "o") == 0 || next.Permitted(alice, Topic, "o") != 0 || next.Version() <= old.Version() || next.With(removal) != next {
		t.Error("a removal must affect exactly the new policy, once")
	}
}

// FuzzPermitted compares the indexed policy with a scan of all bindings.
func FuzzPermitted(f *testing.F) {
	f.Add([]byte{0, 0, 0, 7, 9, 1, 3, 4, 2, 2, 1, 13}, true)
	f.Fuzz(func(t *testing.T, data []byte, allowIfNoACL bool) {
		names := []string{"*", "a", "ab", "abc", "b"}
		p, lists := NewPolicy(nil, allowIfNoACL), map[Pattern]List{}
		data = data[:min(len(data), 300)] // each step compiles a longer list, and the fuzzer has a timeout
		for ; len(data) >= 3; data = data[3:] {
			pattern := Pattern{Topic, Literal + PatternType(data[0]%2), names[data[0]/2%5]}
			e := Entry{[]string{alice.Principal, AnyUser, "User:bob"}[data[1]%3], []string{"*", alice.Host, "::1"}[data[1]/3%3],
				All + Operation(data[2]%3), Allow - Permission(data[1]/9%2)}
			lists[pattern] = []List{{Entries: append(lists[pattern].Entries, e)}, {}, {Err: errors.New("corrupt")}}[max(0, int(data[2]%16)-13)]
			p = p.With(map[Pattern]List{pattern: lists[pattern]})
		}
		for _, name := range names {
			covered, matched := false, map[Permission]bool{}
			for pattern, list := range lists {
				if !pattern.covers(name) {
					continue
				}
				matched[Deny] = matched[Deny] || list.Err != nil
				for _, e := range list.Entries {
					if covered = true; e.Principal != "User:bob" && e.Host != "::1" && e.Operation != Write {
						matched[e.Permission] = true
					}
				}
			}
			if want := !matched[Deny] && (matched[Allow] || !covered && allowIfNoACL); p.Permitted(alice, Topic, name).Has(Read) != want {
				t.Errorf("Read on %s should be %v with %v", name, want, lists)
			}
		}
	})
}

func FuzzDecode(f *testing.F) {
	valid := Encode([]Entry{{AnyUser, "*", Read, Deny}, {"User:CN=a,O=\"b\"", "", All, Allow}})
	f.Add(valid)
	f.Add(valid[:len(valid)/2])
	f.Add([]byte(`{"version":1}`))
	open := policyOf(true, "* Allow All * *")
	f.Fuzz(func(t *testing.T, data []byte) {
		list := Decode(data)
		if got := open.With(map[Pattern]List{{Topic, Literal, "t"}: list}).Permitted(alice, Topic, "t"); list.Err != nil && got != 0 {
			t.Errorf("unreadable ACLs permit %b", got)
		}
		if again := Decode(Encode(list.Entries)); again.Err != nil || !slices.Equal(again.Entries, list.Entries) {
			t.Errorf("ACLs after encoding and decoding = %v, want %v", again, list)
		}
	})
}

func BenchmarkPermitted(b *testing.B) {
	lists := map[Pattern]List{}
	for i := range 10_000 {
		lists[Pattern{Topic, Literal + PatternType(i%2), fmt.Sprint("team-", i)}] = List{Entries: []Entry{{alice.Principal, "*", Write, Allow}}}
	}
	p := NewPolicy([]string{"User:root"}, false).With(lists)
	b.ReportAllocs()
	for b.Loop() {
		p.Permitted(alice, Topic, "team-4712")
	}
}
