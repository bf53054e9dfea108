package console

import (
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"
)

const sampleRecord = `{"key":"k","value":"v"}`

// fromKcat is the jq filter for the lines of kcat -J, whose headers are a flat list of names and values.
const fromKcat = `{key, value: .payload, partition, timestamp: .ts, ` +
	`headers: [(.headers // []) as $h | range(0; $h | length; 2) | {key: $h[.], value: $h[. + 1]}]}`

func convertWith(filter string) string { return "pipe the input through jq -c '" + filter + "'" }

// explainJSONRecord turns the decoder's error for a line into its cause and the way to convert the input.
// It converts nothing itself, because the reports of produce and --lines count one record for each line.
func explainJSONRecord(line string, err error) error {
	line = strings.TrimSpace(line)
	_, isInvalid := errors.AsType[*json.SyntaxError](err)
	mistyped, isMistyped := errors.AsType[*json.UnmarshalTypeError](err)
	badBase64, isBadBase64 := errors.AsType[base64.CorruptInputError](err)

	// Only the first value of the line counts, as it did for err. Other JSON than an object has no fields.
	var fields map[string]json.RawMessage
	_ = json.NewDecoder(strings.NewReader(line)).Decode(&fields)

	switch {
	case strings.HasPrefix(line, "["):
		return errors.New("it begins an array, but each record needs its own line; " + convertWith(".[]"))
	case !strings.HasPrefix(line, "{"):
		return errors.New("it is no record such as " + sampleRecord + "; to send each line as a value, leave out --input json")
	case errors.Is(err, io.ErrUnexpectedEOF):
		return errors.New("the record does not end on this line; if the JSON is indented, " + convertWith("."))
	case isInvalid:
		return fmt.Errorf("it is not valid JSON: %w", err)

	case fields["payload"] != nil && fields["offset"] != nil:
		return errors.New(`it has a "payload" in place of a "value", as from kcat -J; ` + convertWith(fromKcat))
	case len(fields["records"]) > 0 && fields["records"][0] == '[':
		return errors.New(`it has a list of "records", but each needs its own line; ` + convertWith(".records[]"))

	case isMistyped && (strings.EqualFold(mistyped.Field, "partition") || strings.EqualFold(mistyped.Field, "offset")):
		return fmt.Errorf("%q must be a whole number within its range, without quotes", mistyped.Field)
	case isMistyped && strings.EqualFold(mistyped.Field, "timestamp"):
		return errors.New(`"timestamp" must be the milliseconds since 1970, without quotes; to drop it, ` + convertWith("del(.timestamp)"))
	case isBadBase64:
		return fmt.Errorf("keyBase64 or valueBase64 is not base64: %w", badBase64)
	}

	cause := strings.TrimPrefix(err.Error(), "json: ")
	if isMistyped {
		cause = fmt.Sprintf("%q cannot be a JSON %s", mistyped.Field, mistyped.Value)
	}
	if fields["value"] == nil && fields["valueBase64"] == nil {
		return fmt.Errorf("it is no record such as %s (%s); to send each line as a value, leave out --input json", sampleRecord, cause)
	}
	return fmt.Errorf("%s; to keep only the key, the value and the headers, %s, or leave out --input json to send each line as a value",
		cause, convertWith("{key, value, headers}"))
}
