package catalog

import (
	"fmt"
	"slices"
	"strings"

	"barnabas/internal/schema"
	"barnabas/internal/security/acl"
)

// AllVersions, given to Check, selects the versions that a registration would be compared with.
const AllVersions = 0

// Check returns why a schema is incompatible with a version of a subject.
func (q *Request) Check(subject string, number int, s Submission) ([]string, error) {
	return q.check(subject, number, s, q.incompatibilities)
}

// Warnings returns how data may be misread or rejected although Check finds nothing.
func (q *Request) Warnings(subject string, number int, s Submission) ([]string, error) {
	return q.check(subject, number, s, q.warnings)
}

func (q *Request) check(subject string, number int, s Submission,
	compare func(Config, *candidate, []*version) ([]string, error)) ([]string, error) {
	subject, err := q.open(acl.Describe, subject)
	if err != nil {
		return nil, err
	}

	earlier := Live.of(q.subjects[subject])
	if number == Latest {
		earlier = earlier[max(len(earlier)-1, 0):]
	} else if number != AllVersions {
		i, ok := search(earlier, number)
		if !ok {
			return nil, versionNotFound(number)
		}
		earlier = earlier[i : i+1]
	}

	c, err := q.prepare(subject, s)
	if err == nil {
		err = q.validate(subject, s, c)
	}
	if err != nil {
		return nil, err
	}
	return compare(q.configInScope(subject), c, earlier)
}

// direction returns the compatibility level without _TRANSITIVE.
func (c Config) direction() (direction string, transitive bool) {
	return strings.CutSuffix(setting[string](c, levelField), "_TRANSITIVE")
}

// ComparesOnlyLatest reports whether a new version is compared with at most the latest one.
func (c Config) ComparesOnlyLatest() bool {
	_, transitive := c.direction()
	return !transitive && setting[string](c, "compatibilityGroup") == ""
}

// compared returns the earlier versions that a candidate is compared with, the last first.
func (c Config) compared(next *candidate, earlier []*version) (selected []*version) {
	direction, transitive := c.direction()
	if direction == "NONE" {
		return nil
	}

	group := setting[string](c, "compatibilityGroup")
	for _, v := range slices.Backward(earlier) {
		if group != "" && v.metadata.property(group) != next.metadata.property(group) {
			continue
		}
		selected = append(selected, v)
		if !transitive {
			break
		}
	}
	return selected
}

// incompatibilities compares a candidate with earlier versions as the config demands. It
// reports on the last version that it is incompatible with.
func (q *Request) incompatibilities(config Config, c *candidate, earlier []*version) ([]string, error) {
	const failure = "cannot read"
	for _, v := range config.compared(c, earlier) {
		problems, err := q.compare(config, c, v, config.policy().Incompatibilities, failure)
		if err != nil {
			return nil, err
		}
		if len(problems) == 0 {
			continue
		}

		for i, problem := range problems {
			problems[i] = fmt.Sprintf("%s (compatibility %s)", problem, setting[string](config, levelField))
		}
		if c.format == schema.JSON && config.policy() == schema.Strict {
			if remaining, err := q.compare(config, c, v, schema.Lenient.Incompatibilities, failure); err == nil && len(remaining) == 0 {
				problems[len(problems)-1] += ". If producers write only the properties that they declare, allow this with " +
					howToSet(v.Subject, policyField, schema.Lenient)
			}
		}
		return problems, nil
	}
	return nil, nil
}

// warnings reports on the candidate itself, and on the last version that there are any for.
func (q *Request) warnings(config Config, c *candidate, earlier []*version) (warnings []string, err error) {
	if _, cause := c.parsed.Compile(); cause != nil {
		warnings = append(warnings, fmt.Sprintf("brokers cannot validate payloads by this schema: %.2000v", cause))
	}
	if ambiguity := c.parsed.Ambiguity(); ambiguity != nil {
		warnings = append(warnings, "where brokers validate payloads, "+ambiguity.Error())
	}

	for _, v := range config.compared(c, earlier) {
		found, err := q.compare(config, c, v, config.policy().Warnings, "may misread or reject")
		if len(found) > 0 || err != nil {
			return append(warnings, found...), err
		}
	}
	return warnings, nil
}

// compare applies rules in the directions of a config. failure is what a finding means for the reader.
func (q *Request) compare(config Config, c *candidate, v *version,
	rules func(reader, writer *schema.Parsed) []string, failure string) (problems []string, err error) {
	if v.format != c.format {
		return []string{fmt.Sprintf("the schema type is %s, but that of version %d is %s", c.format, v.Version, v.format)}, nil
	}
	old, err := q.parseStored(v)
	if err != nil {
		return nil, err
	}

	direction, _ := config.direction()
	if direction != "FORWARD" {
		for _, problem := range rules(c.parsed, old) {
			problems = append(problems, fmt.Sprintf("the new schema %s data of version %d: %s", failure, v.Version, problem))
		}
	}
	if direction != "BACKWARD" {
		for _, problem := range rules(old, c.parsed) {
			problems = append(problems, fmt.Sprintf("version %d %s data of the new schema: %s", v.Version, failure, problem))
		}
	}
	return problems, nil
}
