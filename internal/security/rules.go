package security

import (
	"errors"
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"sync"

	"barnabas/internal/java/javaregex"
)

// lazy compiles a pattern on first use, which an unsecured broker never reaches.
func lazy(pattern string) func() *regexp.Regexp {
	return sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(pattern) })
}

// rewrite is the part that certificate rules and Kerberos rules share. The zero
// value leaves every name as it is.
type rewrite struct {
	filter     *javaregex.Pattern
	replacer   *javaregex.Replacer
	count      int    // of replacements; -1 is all
	letterCase string // "L", "U" or ""
}

func (r rewrite) apply(name string) (result string, matched bool, err error) {
	if r.filter != nil {
		if matched, err := r.filter.Match(name); !matched {
			return "", false, err
		}
	}
	if r.replacer != nil {
		if name, err = r.replacer.Replace(name, r.count); err != nil {
			return "", false, err
		}
	}
	return r.changeCase(name), true, nil
}

func (r rewrite) changeCase(name string) string {
	switch r.letterCase {
	case "L":
		return javaLower(name)
	case "U":
		return javaUpper(name)
	default:
		return name
	}
}

// certificateRules are ssl.principal.mapping.rules (KIP-371):
//
//	DEFAULT | RULE:pattern/replacement/[L|U]
type certificateRules []rewrite

// Kafka ignores what stands between a rule and the next comma.
var certificateRuleSyntax = lazy(`^(?:(DEFAULT)\s*|RULE:((?:\\.|[^\\/])*)/((?:\\.|[^\\/])*)/([LU]?)[^,]*)(?:,|$)`)

func parseCertificateRules(text string) (rules certificateRules, err error) {
	for {
		if text = strings.TrimLeft(text, ", \t\r\n"); text == "" {
			return rules, nil
		}
		m := certificateRuleSyntax().FindStringSubmatch(text)
		if m == nil {
			return nil, fmt.Errorf("expected DEFAULT or RULE:pattern/replacement/[LU] at %q", text)
		}
		r := rewrite{count: -1, letterCase: m[4]}
		if m[1] == "" {
			if r.filter, err = javaregex.CompileWhole(m[2]); err == nil {
				r.replacer, err = javaregex.NewReplacer(m[2], m[3])
			}
			if err != nil {
				return nil, err
			}
		}
		rules, text = append(rules, r), text[len(m[0]):]
	}
}

func (rules certificateRules) user(distinguishedName string) (string, error) {
	for _, r := range rules {
		if user, matched, err := r.apply(distinguishedName); matched || err != nil {
			return user, err
		}
	}
	return "", fmt.Errorf("no rule of ssl.principal.mapping.rules applies to %s", distinguishedName)
}

// kerberosRules are sasl.kerberos.principal.to.local.rules:
//
//	DEFAULT | RULE:[components:format](filter)s/pattern/replacement/[g][/L|/U]
type kerberosRules []kerberosRule

type kerberosRule struct {
	rewrite
	isDefault  bool
	components int
	format     string // $0 is the realm; $1 and $2 are the components
}

var (
	kerberosRuleSyntax = lazy(`^RULE:\[(\d):([^\]]*)\](\([^)]*\))?(s/([^/]*)/([^/]*)/(g)?)?/?([LU])?$`)
	formatParameter    = lazy(`\$\d*`)
)

func parseKerberosRules(texts []string) (rules kerberosRules, err error) {
	for _, text := range texts {
		r, err := parseKerberosRule(text)
		if err != nil {
			return nil, fmt.Errorf("%q: %w", text, err)
		}
		rules = append(rules, r)
	}
	return rules, nil
}

func parseKerberosRule(text string) (r kerberosRule, err error) {
	if text == "DEFAULT" {
		return kerberosRule{isDefault: true}, nil
	}
	m := kerberosRuleSyntax().FindStringSubmatch(text)
	if m == nil {
		return r, errors.New("expected DEFAULT or RULE:[n:format](filter)s/pattern/replacement/")
	}
	r = kerberosRule{count: 1, letterCase: m[8], components: int(m[1][0] - '0'), format: m[2]}
	for _, parameter := range formatParameter().FindAllString(r.format, -1) {
		if n, err := strconv.Atoi(parameter[1:]); err != nil || n > r.components {
			return r, fmt.Errorf("%s is not one of $0 to $%d", parameter, r.components)
		}
	}
	if m[7] != "" {
		r.count = -1
	}
	if m[3] != "" {
		r.filter, err = javaregex.CompileWhole(m[3])
	}
	if m[4] != "" && err == nil {
		r.replacer, err = javaregex.NewReplacer(m[5], m[6])
	}
	return r, err
}

func (rules kerberosRules) user(principal, defaultRealm string) (string, error) {
	name, realm, _ := strings.Cut(principal, "@")
	parts := append([]string{realm}, strings.Split(name, "/")...)
	if len(parts) > 3 {
		return "", fmt.Errorf("principal %s has more than two components", principal)
	}
	for _, r := range rules {
		if r.isDefault && realm == defaultRealm {
			return parts[1], nil
		}
		if r.components != len(parts)-1 {
			continue
		}
		user, matched, err := r.apply(formatParameter().ReplaceAllStringFunc(r.format, func(parameter string) string {
			n, _ := strconv.Atoi(parameter[1:])
			return parts[n]
		}))
		if matched && (user == "" || strings.ContainsAny(user, "/@")) {
			return "", fmt.Errorf("sasl.kerberos.principal.to.local.rules maps %s to %q, which is not a simple name", principal, user)
		}
		if matched || err != nil {
			return user, err
		}
	}
	return "", fmt.Errorf("no rule of sasl.kerberos.principal.to.local.rules applies to %s", principal)
}
