package config

import (
	"slices"
	"strings"
)

var (
	embeddedAssignment = lazyRegexp(`([\w.-]+)\s*=`)
	variableName       = lazyRegexp(`^KAFKA_[A-Z0-9_]{1,100}$`)
)

// fileMistake returns a warning for a line of a file that loses a setting
// without being invalid, or "".
func (l *Loader) fileMistake(key string) string {
	switch joined := l.joinedProperty(key); {
	case l.origins[key].line == 0:
	case joined != "":
		return joined + " has no effect because it is part of the value of " + key + "; check for a stray backslash or a missing line break"
	case key == "zookeeper.connect" && trim(l.static[key]) == "":
		return "zookeeper.connect is empty, so the broker runs a cluster of its own on the embedded ZooKeeper"
	}
	return ""
}

// joinedProperty returns the name of a property that a stray backslash or a
// missing line break has made part of the value of key, or "".
func (l *Loader) joinedProperty(key string) string {
	// JAAS options may have the names of properties. A key without a dot, such as
	// "//", disables a line on purpose.
	if l.origins[key].line == 0 || strings.HasSuffix(key, "sasl.jaas.config") || !Known(key) && !dottedName.MatchString(key) {
		return ""
	}
	const maxAssignments, maxName = 20, 200 // bound the work for a huge value
	for _, m := range embeddedAssignment().FindAllStringSubmatch(inlineComment.Split(l.static[key], 2)[0], maxAssignments) {
		// The join leaves no separator, so any suffix may be the name.
		for name := m[1][max(0, len(m[1])-maxName):]; name != ""; name = name[1:] {
			if d := scopedDefinition(name); d != nil && d.Name != "port" { // "port" ends many words
				return name
			}
		}
	}
	return ""
}

// lostConnect returns an error if the line of key was probably meant to set
// zookeeper.connect, or "".
func (l *Loader) lostConnect(key string) string {
	const harm = "zookeeper.connect, without which the broker would start a cluster of its own; "
	switch {
	case trim(l.static[key]) == "":
	case resemblesConnect(key), key == "KAFKA_ZOOKEEPER_CONNECT", key == "KAFKA_CFG_ZOOKEEPER_CONNECT":
		return key + " looks like a misspelling of " + harm + "correct or remove it"
	case l.joinedProperty(key) == "zookeeper.connect":
		return "the value of " + key + " includes " + harm + "check for a stray backslash or a missing line break"
	}
	return ""
}

// lostRestriction returns an error if the value of key has swallowed a line that restricts access, or "".
func (l *Loader) lostRestriction(b *Broker, key string) string {
	joined := l.joinedProperty(key)
	if joined == "" {
		return ""
	}
	_, assignment, _ := strings.Cut(l.static[key], joined)
	if b.missingRestriction(joined, trim(strings.TrimLeft(assignment, " \t="))) == "" {
		return ""
	}
	return joined + " restricts access, but would be ignored as part of the value of " + key + "; put it on a line of its own, with no backslash before it"
}

// otherKindOfFile returns a warning for a key of a file that is easily mistaken
// for server.properties, or "".
func otherKindOfFile(key string) string {
	switch {
	case strings.HasPrefix(key, "KAFKA_") && variableName().MatchString(key): // the pattern is slow to compile
		return key + " is an environment variable and has no effect as a property; export it and use --from-env"
	case slices.Contains([]string{"clientPort", "dataDir", "dataLogDir", "initLimit", "maxClientCnxns", "syncLimit", "tickTime"}, key):
		return key + " is a ZooKeeper setting and has no effect here; zookeeper-server-start reads zookeeper.properties"
	}
	return ""
}
