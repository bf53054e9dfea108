package console

import (
	"bufio"
	"fmt"
	"strconv"
	"strings"

	"barnabas/internal/operation/coordinatorlog"
	"barnabas/internal/operation/records"
	"barnabas/internal/tool/cli"

	"github.com/twmb/franz-go/pkg/kgo"
)

const formatterHelp = "A formatter property shows or hides a field if it is print.timestamp, print.partition, print.offset, print.headers, " +
	"print.key or print.value, with true or false. key.separator stands between the fields, headers.separator between headers, " +
	"line.separator after a record, and null.literal for a null. " +
	"key.deserializer, value.deserializer and headers.deserializer each name one of Kafka's deserializer classes."

// formatter writes records (org.apache.kafka.common.MessageFormatter).
type formatter interface {
	write(*bufio.Writer, *kgo.Record) error
}

func newFormatter(c *cli.Call, client map[string]string) (formatter, error) {
	a := c.Args
	class := a.Text("formatter")
	if a.Text("output") == "json" {
		class = "json"
	}
	if f, ok := coordinatorlog.Formatters[class]; ok {
		return coordinatorFormat(f), nil
	}

	switch class[strings.LastIndexByte(class, '.')+1:] {
	case "NoOpMessageFormatter":
		return noFormat{}, nil
	case "json", "DefaultMessageFormatter", "LoggingMessageFormatter":
		props, err := readFormatterProperties(c)
		if err != nil {
			return nil, err
		}

		var f formatter = jsonFormat{}
		if !strings.HasSuffix(class, "json") {
			if f, err = newDefaultFormat(a, props); err != nil {
				return nil, err
			}
		}
		return withDecoding(c, props, client, f)
	}
	return nil, cli.Terse("Unknown formatter %s. Put a name with $ in single quotes. Available: %s", class, strings.Join(formatters(), ", "))
}

func readFormatterProperties(c *cli.Call) (map[string]string, error) {
	props, err := cli.ReadLiteralProperties(c.Args.Text("formatter-config"))
	if err != nil {
		return nil, err
	}
	cli.ApplyPairs(props, c.Args.All("property"))
	return props, checkProperties(c, props, formatterProperties)
}

// coordinatorFormat writes the records of an internal topic.
type coordinatorFormat coordinatorlog.Formatter

func (f coordinatorFormat) write(w *bufio.Writer, r *kgo.Record) error {
	text, err := f(r.Key, r.Value)
	if err != nil {
		return fmt.Errorf("cannot decode offset %d of %s-%d: %w", r.Offset, r.Topic, r.Partition, err)
	}
	_, err = w.WriteString(text)
	return err
}

type noFormat struct{}

func (noFormat) write(*bufio.Writer, *kgo.Record) error { return nil }

// jsonFormat writes a record as one line of JSON.
type jsonFormat records.JSONForm

func (f jsonFormat) write(w *bufio.Writer, r *kgo.Record) error {
	line, err := records.JSONForm(f).Line(r)
	if err != nil {
		return err
	}
	_, err = w.Write(line)
	return err
}

// defaultFormat is DefaultMessageFormatter.
type defaultFormat struct {
	timestamp, key, value, partition, offset, delivery, headers bool
	keySeparator, lineSeparator, headersSeparator, null         string
	readKey, readValue, readHeader                              func([]byte) string
}

func newDefaultFormat(a *cli.Args, props map[string]string) (formatter, error) {
	f := &defaultFormat{value: true, keySeparator: "\t", lineSeparator: "\n", headersSeparator: ",", null: "null"}
	for name, to := range map[string]*bool{
		"print.timestamp": &f.timestamp, "print.key": &f.key, "print.value": &f.value,
		"print.partition": &f.partition, "print.offset": &f.offset, "print.headers": &f.headers, "print.delivery": &f.delivery,
	} {
		if v, ok := props[name]; ok {
			*to = strings.EqualFold(strings.TrimSpace(v), "true")
		}
	}

	for name, to := range map[string]*string{
		"key.separator": &f.keySeparator, "line.separator": &f.lineSeparator, "headers.separator": &f.headersSeparator, "null.literal": &f.null,
	} {
		if v, ok := props[name]; ok {
			*to = v
		}
	}

	for name, to := range map[string]*func([]byte) string{"key.deserializer": &f.readKey, "value.deserializer": &f.readValue, "headers.deserializer": &f.readHeader} {
		class := props[name]
		if option := strings.Replace(name, ".", "-", 1); a.Text(option) != "" {
			class = a.Text(option)
		}
		class = strings.TrimSpace(class)
		read, ok := cli.Deserializers[class[strings.LastIndexByte(class, '.')+1:]]
		if !ok {
			return nil, cli.Terse("Unknown deserializer %s", class)
		}
		*to = read
	}
	return f, nil
}

// timestampTypes are what Kafka calls a record's TimestampType.
var timestampTypes = map[int8]string{0: "CreateTime", 1: "LogAppendTime"}

// write prints the enabled parts of r in a fixed order, with the key separator between any two.
// Only the last write is checked, because a bufio.Writer keeps its first error.
func (f *defaultFormat) write(w *bufio.Writer, r *kgo.Record) error {
	first := true
	part := func(on bool, s func() string) {
		if !on {
			return
		}
		if !first {
			w.WriteString(f.keySeparator)
		}
		first = false
		w.WriteString(s())
	}
	orNull := func(b []byte, read func([]byte) string) string {
		if b == nil {
			return f.null
		}
		return read(b)
	}

	part(f.timestamp, func() string {
		name, ok := timestampTypes[r.Attrs.TimestampType()]
		if !ok {
			return "NO_TIMESTAMP"
		}
		return name + ":" + strconv.FormatInt(r.Timestamp.UnixMilli(), 10)
	})
	part(f.partition, func() string { return "Partition:" + cli.Itoa(r.Partition) })
	part(f.offset, func() string { return "Offset:" + strconv.FormatInt(r.Offset, 10) })
	part(f.delivery, func() string {
		if n := r.DeliveryCount(); n > 0 {
			return "Delivery:" + cli.Itoa(n)
		}
		return "Delivery:NOT_PRESENT"
	})
	part(f.headers, func() string {
		if len(r.Headers) == 0 {
			return "NO_HEADERS"
		}
		var list []string
		for _, h := range r.Headers {
			list = append(list, h.Key+":"+orNull(h.Value, f.readHeader))
		}
		return strings.Join(list, f.headersSeparator)
	})
	part(f.key, func() string { return orNull(r.Key, f.readKey) })
	part(f.value, func() string { return orNull(r.Value, f.readValue) })

	_, err := w.WriteString(f.lineSeparator)
	return err
}
