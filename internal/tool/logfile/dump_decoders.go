package logfile

import (
	"maps"
	"slices"
	"strings"

	"barnabas/internal/operation/coordinatorlog"
	"barnabas/internal/protocol/record"
	"barnabas/internal/tool/cli"
)

// decoder makes texts of a record's key and value; null where there is none.
type decoder func(r *record.Record) (key, value *string, err error)

// defaultDecoder is for what no option names a class for.
const defaultDecoder = "org.apache.kafka.tools.api.StringDecoder"

// decoders are the classes of org.apache.kafka.tools.api, and of kafka.serializer
// before, and what their values look like in text.
var decoders = map[string]func([]byte) string{
	"DefaultDecoder": cli.Deserializers["ByteArrayDeserializer"],
	"IntegerDecoder": cli.Deserializers["IntegerDeserializer"],
	"LongDecoder":    cli.Deserializers["LongDeserializer"],
	"StringDecoder":  cli.Deserializers["StringDeserializer"],
}

func decoderNames() (names []string) {
	for _, name := range slices.Sorted(maps.Keys(decoders)) {
		names = append(names, "org.apache.kafka.tools.api."+name)
	}
	return names
}

// newDecoder returns what the options ask for.
func newDecoder(a *cli.Args) (decoder, error) {
	switch {
	case a.Has("cluster-metadata-decoder"):
		return nil, cli.Terse("--cluster-metadata-decoder is for logs of KRaft controllers: read them with kafka-dump-log.sh of the Apache Kafka that wrote them")
	case a.Has("remote-log-metadata-decoder"):
		return nil, cli.Terse("--remote-log-metadata-decoder is for tiered storage: read its topic with kafka-dump-log.sh of the Apache Kafka that wrote it")
	case a.Has("share-group-state-decoder"):
		return nil, cli.Terse("--share-group-state-decoder is not supported: read __share_group_state with kafka-dump-log.sh of Apache Kafka 4.4")
	case a.Has("offsets-decoder"):
		return coordinatorlog.DumpOffsets, nil
	case a.Has("transaction-log-decoder"):
		return coordinatorlog.DumpTransactions, nil
	}

	var read [2]func([]byte) string
	for i, option := range []string{"key-decoder-class", "value-decoder-class"} {
		class := a.Text(option)
		name := strings.TrimPrefix(strings.TrimPrefix(class, "org.apache.kafka.tools.api."), "kafka.serializer.") // since 3.9, and before
		if read[i] = decoders[name]; read[i] == nil {
			return nil, cli.Terse("--%s %s: there is no JVM to load a custom class; use one of: %s", option, class, strings.Join(decoderNames(), ", "))
		}
	}

	text := func(b []byte, read func([]byte) string) *string {
		if b == nil {
			return nil
		}
		s := read(b)
		return &s
	}
	return func(r *record.Record) (key, value *string, err error) {
		return text(r.Key, read[0]), text(r.Value, read[1]), nil
	}, nil
}
