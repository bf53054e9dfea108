package api

import (
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strconv"
	"strings"

	"barnabas/internal/protocol/wire"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// The kinds of resources that have configs (ConfigResource.Type).
const (
	topicResource   = kmsg.ConfigResourceTypeTopic
	brokerResource  = kmsg.ConfigResourceTypeBroker
	loggerResource  = kmsg.ConfigResourceTypeBrokerLogger
	metricsResource = kmsg.ConfigResourceTypeClientMetrics
)

// checkChanges rejects duplicate keys and null values, as Kafka does for every kind of
// resource.
func checkChanges(keys []string, null []bool) error {
	var nulls []string
	seen := map[string]bool{}
	for i, key := range keys {
		if seen[key] {
			return reject(wire.InvalidRequest, "Error due to duplicate config keys")
		}
		seen[key] = true
		if null[i] {
			nulls = append(nulls, key)
		}
	}
	if len(nulls) > 0 {
		return reject(wire.InvalidRequest, "Null value not supported for : "+strings.Join(nulls, ","))
	}
	return nil
}

// knownResource reports whether Kafka knows the kind of resource.
func knownResource(t kmsg.ConfigResourceType) bool {
	return t == topicResource || t == brokerResource || t == loggerResource || t == metricsResource || t == groupResource
}

// unsupportedResource is the error for resource types that cannot be altered.
func unsupportedResource(t kmsg.ConfigResourceType) error {
	if t == metricsResource {
		return reject(wire.InvalidRequest, "AlterConfigs is only supported for topics and brokers, but resource type is CLIENT_METRICS")
	}
	return reject(wire.InvalidRequest, fmt.Sprintf("Unknown resource type %d", int8(t)))
}

// rootLogger is the one logger that this broker has.
const rootLogger = "root"

// logLevels maps log4j's level names to slog's levels.
var logLevels = map[string]slog.Level{
	"TRACE": slog.LevelDebug - 4, "DEBUG": slog.LevelDebug, "INFO": slog.LevelInfo,
	"WARN": slog.LevelWarn, "ERROR": slog.LevelError, "FATAL": slog.LevelError + 4,
}

// levelName returns the log4j name of a level.
func levelName(l slog.Level) string {
	best := "FATAL"
	for name, level := range logLevels {
		if level >= l && level <= logLevels[best] {
			best = name
		}
	}
	return best
}

// loggerBroker checks the name of a logger resource.
func (b *Broker) loggerBroker(name string) error {
	id, err := strconv.ParseInt(name, 10, 32)
	switch {
	case name == "":
		return reject(wire.InvalidRequest, "Broker id must not be empty")
	case err != nil:
		return reject(wire.InvalidRequest, "Broker id must be an integer, but it is: "+name)
	case int32(id) != b.ID:
		return reject(wire.InvalidRequest, fmt.Sprintf("Unexpected broker id, expected %d but received %s", b.ID, name))
	}
	return nil
}

// validLevels lists the levels as Kafka's message does.
func validLevels() string { return strings.Join(slices.Sorted(maps.Keys(logLevels)), ", ") }
