package oauth

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/golang-jwt/jwt/v5"
)

// Validator checks tokens. It is immutable.
type Validator struct {
	Keys         *Keys
	Audience     []string // a token must have one of these, or none if this is empty
	Issuer       string   // optional
	SubjectClaim string
	GroupsClaim  string // optional
	ClockSkew    time.Duration

	unsecured     bool // accept unsigned tokens, and only those
	scopeClaim    string
	requiredScope []string
}

// ScopeError means that a token lacks a required scope. It lists them all.
type ScopeError []string

func (e ScopeError) Error() string { return "token lacks the required scope " + strings.Join(e, " ") }

// NewUnsecuredValidator returns Kafka's development validator, configured by JAAS
// options. It believes whatever an unsigned token claims.
func NewUnsecuredValidator(options map[string]string) (*Validator, error) {
	option := func(name, fallback string) string {
		return cmp.Or(strings.TrimSpace(options["unsecuredValidator"+name]), fallback)
	}
	skew, err := strconv.ParseUint(option("AllowableClockSkewMs", "0"), 10, 31)
	if err != nil {
		return nil, errors.New("unsecuredValidatorAllowableClockSkewMs: expected an integer of at least 0")
	}
	return &Validator{
		SubjectClaim: option("PrincipalClaimName", "sub"), ClockSkew: time.Duration(skew) * time.Millisecond,
		unsecured: true, scopeClaim: option("ScopeClaimName", "scope"), requiredScope: strings.Fields(option("RequiredScope", "")),
	}, nil
}

var asymmetric = []string{"RS256", "RS384", "RS512", "PS256", "PS384", "PS512", "ES256", "ES384", "ES512", "EdDSA"}

// Bearer is whom a valid token stands for.
type Bearer struct {
	Subject string
	Expires time.Time // when its session must end

	// These are empty unless the validator has a GroupsClaim.
	Groups []string
	Name   string // see DisplayName
}

// Validate checks a token and returns whom it stands for.
func (v *Validator) Validate(token string, now time.Time) (b Bearer, err error) {
	claims := jwt.MapClaims{}
	options := []jwt.ParserOption{
		jwt.WithExpirationRequired(), jwt.WithLeeway(v.ClockSkew), jwt.WithPaddingAllowed(), jwt.WithTimeFunc(func() time.Time { return now }),
	}
	if v.unsecured {
		err = v.parseUnsigned(token, claims, options)
	} else {
		err = v.parseSigned(token, claims, options)
	}
	if err = cmp.Or(err, checkDates(claims)); err != nil {
		return Bearer{}, err
	}

	subject, _ := claims[v.SubjectClaim].(string)
	if b.Subject = strings.TrimFunc(subject, func(r rune) bool { return r <= ' ' }); b.Subject == "" {
		return Bearer{}, fmt.Errorf("token has no %s claim", v.SubjectClaim)
	}

	exp, _ := claims.GetExpirationTime() // the parser has required it
	b.Expires = exp.Time
	if !exp.After(now) {
		b.Expires = exp.Add(v.ClockSkew)
	}

	if v.GroupsClaim != "" {
		b.Name = DisplayName(claims)
		if b.Groups, err = groupsIn(claims, v.GroupsClaim); err != nil {
			return Bearer{}, err
		}
	}
	return b, nil
}

// checkDates rejects the dates that Kafka rejects. Package jwt lets large numbers
// overflow, and does not look at the type of iat.
func checkDates(claims jwt.MapClaims) error {
	const maxSeconds = math.MaxInt64 / 1000 // Java converts them to milliseconds
	exp, _ := claims["exp"].(float64)
	for _, name := range []string{"exp", "nbf", "iat"} {
		if claims[name] == nil {
			continue
		}
		if seconds, ok := claims[name].(float64); !ok || math.Abs(seconds) > maxSeconds {
			return fmt.Errorf("the token's %s claim is not a date", name)
		} else if seconds < 0 && name == "iat" {
			return errors.New("the token's iat claim is negative")
		} else if seconds > exp {
			return fmt.Errorf("the token's %s claim is after its expiration", name)
		}
	}
	return nil
}

func (v *Validator) parseSigned(token string, claims jwt.MapClaims, options []jwt.ParserOption) error {
	options = append(options, jwt.WithValidMethods(asymmetric), jwt.WithIssuer(v.Issuer), jwt.WithAudience(v.Audience...))
	t, err := jwt.ParseWithClaims(token, claims, v.Keys.find, options...)
	switch {
	case err != nil:
		return err
	case t.Header["crit"] != nil:
		return errors.New("token has critical header extensions")
	case claims["iat"] == nil:
		return errors.New("token has no iat claim")
	case claims["aud"] != nil && len(v.Audience) == 0:
		return errors.New("token has an audience, but sasl.oauthbearer.expected.audience is not set")
	}
	for _, name := range []string{"iss", "sub", "jti"} {
		if _, ok := claims[name].(string); !ok && claims[name] != nil {
			return fmt.Errorf("the token's %s claim is not a string", name)
		}
	}
	return nil
}

func (v *Validator) parseUnsigned(token string, claims jwt.MapClaims, options []jwt.ParserOption) error {
	options = append(options, jwt.WithValidMethods([]string{"none"}), jwt.WithIssuedAt())
	_, err := jwt.ParseWithClaims(token, claims, func(*jwt.Token) (any, error) { return jwt.UnsafeAllowNoneSignatureType, nil }, options...)
	if err != nil {
		return err
	}
	scopes, isList := claims[v.scopeClaim].([]any)
	if !isList {
		scopes = []any{claims[v.scopeClaim]}
	}
	for _, required := range v.requiredScope {
		if !slices.Contains(scopes, any(required)) {
			return ScopeError(v.requiredScope)
		}
	}
	return nil
}
