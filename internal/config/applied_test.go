package config

import (
	"go/scanner"
	"go/token"
	"io/fs"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"
)

// readThrough lists the properties that this package interprets itself, by the
// method through which the broker gets the result.
var readThrough = map[string]string{
	"SchemaValidationKey":  "schema.validation.enable",
	"Advertise":            "advertised.listeners advertised.host.name advertised.port",
	"BackupExcludedTopics": "backup.exclude.topics",
	"CheckListenerClasses": "principal.builder.class",
	"FlushVisibleTopics":   "log.flush.visible.topics",
	"Consumers":            "group.coordinator.rebalance.protocols",
	"ControlPlaneListener": "control.plane.listener.name",
	"EncodePasswords":      "password.encoder.cipher.algorithm password.encoder.iterations password.encoder.key.length password.encoder.keyfactory.algorithm password.encoder.secret",
	"HasAuthorizer":        "authorizer.class.name",
	"IBP":                  "inter.broker.protocol.version",
	"ID":                   "broker.id node.id",
	"InterBrokerListener":  "inter.broker.listener.name security.inter.broker.protocol",
	"Listeners":            "listeners listener.security.protocol.map host.name port process.roles controller.listener.names",
	"LogDirs":              "log.dir log.dirs",
	"MaxReauth":            "connections.max.reauth.ms",
	"Quorum":               "controller.quorum.bootstrap.servers controller.quorum.voters controller.listener.allow.unauthenticated metadata.log.dir sasl.mechanism.controller.protocol broker.session.timeout.ms",
	"ReencodePasswords":    "password.encoder.old.secret",
	"SilencedWarnings":     "warnings.silenced",
	"SuperUsers":           "super.users",
	"TierEnable":           "remote.log.storage.system.enable",
	"TierTakeover":         "remote.log.storage.takeover",
	"TokenSecret":          "delegation.token.master.key delegation.token.secret.key",
	"CheckDeadLetterTopic": "errors.deadletterqueue.topic.name.prefix",
	"Group": "group.share.delivery.count.limit group.share.min.delivery.count.limit group.share.max.delivery.count.limit " +
		"group.share.heartbeat.interval.ms group.share.min.heartbeat.interval.ms group.share.max.heartbeat.interval.ms " +
		"group.share.session.timeout.ms group.share.min.session.timeout.ms group.share.max.session.timeout.ms " +
		"group.share.record.lock.duration.ms group.share.min.record.lock.duration.ms group.share.max.record.lock.duration.ms " +
		"group.share.partition.max.record.locks group.share.min.partition.max.record.locks group.share.max.partition.max.record.locks " +
		"group.consumer.assignment.interval.ms group.consumer.min.assignment.interval.ms group.consumer.max.assignment.interval.ms " +
		"group.streams.assignment.interval.ms group.streams.min.assignment.interval.ms group.streams.max.assignment.interval.ms " +
		"group.streams.heartbeat.interval.ms group.streams.min.heartbeat.interval.ms group.streams.max.heartbeat.interval.ms " +
		"group.streams.session.timeout.ms group.streams.min.session.timeout.ms group.streams.max.session.timeout.ms " +
		"group.streams.num.standby.replicas group.streams.max.standby.replicas group.streams.initial.rebalance.delay.ms " +
		"group.streams.task.offset.interval.ms group.streams.min.task.offset.interval.ms " +
		"group.streams.acceptable.recovery.lag group.streams.rack.aware.assignment.tags",
}

// constraints are the properties whose only effect is to limit others, each with
// a value that the default configuration violates.
var constraints = map[string]string{
	"authorizer.zookeeper.url":                 "other authorizer.class.name=kafka.security.authorizer.AclAuthorizer",
	"broker.id.generation.enable":              "false broker.id=-1",
	"group.consumer.max.heartbeat.interval.ms": "1",
	"group.consumer.max.session.timeout.ms":    "1",
	"group.consumer.min.heartbeat.interval.ms": "9000",
	"group.consumer.min.session.timeout.ms":    "50000",
}

// brokerTokens returns the string literals (quoted) and selected names (after a
// dot) of the packages that make up a running broker, except this one.
func brokerTokens(t *testing.T) map[string]bool {
	found := map[string]bool{}
	err := filepath.WalkDir("..", func(path string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case entry.IsDir() && slices.Contains([]string{"config", "environment", "preflight", "testdata", "tool"}, entry.Name()):
			return filepath.SkipDir
		case slices.Contains([]string{"../ui", "../restproxy"}, filepath.Dir(path)) && entry.Name() != "properties.go": // the rest is a client
			return nil
		case !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go"):
			return nil
		}
		source, err := os.ReadFile(path)
		var s scanner.Scanner
		s.Init(token.NewFileSet().AddFile(path, -1, len(source)), source, nil, 0)
		for previous := token.ILLEGAL; previous != token.EOF; {
			_, kind, text := s.Scan()
			if kind == token.STRING || previous == token.PERIOD {
				found[text] = true
			}
			previous = kind
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return found
}

// changesTopicField reports whether some value of a broker property changes a
// field of Topic that the broker uses.
func changesTopicField(d *Definition, used map[string]bool) bool {
	base := ""
	if parts := strings.Split(d.Name, "."); len(parts) == 3 && parts[0] == "compression" {
		base = "compression.type=" + parts[1]
	}
	before := reflect.ValueOf(*check(base).Config.topicDefault)
	for _, text := range []string{"2", "100", "0.1", "true", "false", "compact", "LogAppendTime"} {
		after := reflect.ValueOf(*check(base + " " + d.Name + "=" + text).Config.topicDefault)
		for i := range before.NumField() {
			if used[before.Type().Field(i).Name] && !reflect.DeepEqual(before.Field(i).Interface(), after.Field(i).Interface()) {
				return true
			}
		}
	}
	return false
}

func TestEveryAppliedPropertyIsRead(t *testing.T) {
	used, read := brokerTokens(t), map[string]bool{}
	for method, keys := range readThrough {
		for key := range strings.FieldsSeq(keys) {
			read[key] = used[method]
		}
	}
	for key, violation := range constraints {
		read[key] = strings.Contains(check(key+"="+violation).Errors.Error(), key)
	}
	for _, prefix := range []string{"rsm.config.", "backup."} {
		for _, d := range storeDefinitions("") {
			read[prefix+d.Name] = used[`"`+prefix+`"`] && used[`"`+d.Name+`"`]
		}
	}
	for _, d := range BrokerDefinitions() {
		if d.Status() == Applied && !used[`"`+d.Name+`"`] && !read[d.Name] && !changesTopicField(d, used) {
			t.Errorf("%s is documented as applied, but nothing reads it; implement it or mark it unused()", d.Name)
		}
	}
}
