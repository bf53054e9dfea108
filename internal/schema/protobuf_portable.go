package schema

import (
	"slices"
	"strconv"
	"strings"
	"text/scanner"
)

// Clients parse a registry's text with parsers that accept less than protoc: Java uses Square's
// Wire, and JavaScript protobufjs. This file spells the values of options so that all three
// read them (invariant 5):
//
//	- 90              -90
//	1e+06             1000000.0
//	[ a . b ]         [a.b]
//	a < b : 1 >       a { b : 1 }
//	a [ 1 ]           a : [ 1 ]
//	a : [ { } , { } ] a : { } , a : { }
//	a : [ ]           nothing
//
// It changes nothing else, because a GUID is a digest of the text. It works on the printed text,
// so that what an earlier release stored is repaired to exactly what this one prints.

// maxRepeatedName bounds the length of a name that is repeated for each message of a list.
const maxRepeatedName = 100

// RepairProtobuf returns a stored text in the spelling that every client parses. It changes only
// a text that has the layout in which this package prints, and so no other registry's.
func RepairProtobuf(text string) string {
	if !strings.Contains(text, "= { ") && !strings.Contains(text, "e+") {
		return text
	}

	var r respelling
	r.scan(text)
	if r.foreign || !strings.HasSuffix(text, "\n") {
		return text
	}

	for len(r.in) > 0 {
		token := r.copy()
		if token == "=" {
			r.value(0)
		}
		sharesLine := len(r.in) > 0 && !strings.HasPrefix(r.in[0].space, "\n")
		if token == ";" && sharesLine {
			r.foreign = true
		}
	}
	if r.foreign {
		return text
	}
	return r.out.String() + "\n"
}

// protoToken is a token with the white space before it.
type protoToken struct{ space, text string }

// respelling is the state of one call to RepairProtobuf.
type respelling struct {
	in      []protoToken
	out     strings.Builder
	foreign bool // the text has something that the printer never writes
}

func (r *respelling) scan(text string) {
	s := newProtoScanner(text)
	end := 0
	for kind := s.Scan(); kind != scanner.EOF; kind = s.Scan() {
		space := text[end:s.Offset]
		end = s.Pos().Offset
		if kind == scanner.Comment || strings.ContainsAny(space, "\t\r") || len(r.in) > MaxMemory/tokenMemory {
			r.foreign = true
			return
		}
		r.in = append(r.in, protoToken{space, text[s.Offset:end]})
	}
}

// at reports whether the token that follows the next n is one of some texts.
func (r *respelling) at(n int, texts ...string) bool {
	return n < len(r.in) && slices.Contains(texts, r.in[n].text)
}

// before reports whether the input goes on with something other than these texts.
func (r *respelling) before(texts ...string) bool { return !r.foreign && !r.at(0, texts...) }

// take removes the next token of a value. The printer keeps a value on one line.
func (r *respelling) take() protoToken {
	if len(r.in) == 0 || strings.Contains(r.in[0].space, "\n") {
		r.foreign = true
		return protoToken{}
	}
	token := r.in[0]
	r.in = r.in[1:]
	return token
}

// copy passes the next token on, and returns its text.
func (r *respelling) copy() string {
	token := r.in[0]
	r.in = r.in[1:]
	r.out.WriteString(token.space + token.text)
	return token.text
}

func (r *respelling) value(depth int) {
	if depth > 4*maxProtoDepth {
		r.foreign = true
		return
	}

	token := r.take()
	r.out.WriteString(token.space)
	switch token.text {
	case "{", "<":
		r.message(depth + 1)
	case "[":
		r.out.WriteString("[")
		for r.before("]") {
			r.value(depth + 1) // or a comma
		}
		r.out.WriteString(r.take().space + "]")
	case "-":
		r.out.WriteString("-" + withoutPlus(r.take().text))
	default:
		r.out.WriteString(withoutPlus(token.text))
		for len(r.in) > 0 && isQuoted(token.text) && isQuoted(r.in[0].text) {
			r.copy()
		}
	}
}

func isQuoted(token string) bool {
	return strings.HasPrefix(token, `"`) || strings.HasPrefix(token, "'")
}

// withoutPlus respells a number whose exponent has a plus sign, at which Wire's number ends.
func withoutPlus(token string) string {
	if isQuoted(token) || !strings.Contains(token, "+") {
		return token
	}
	n, err := strconv.ParseFloat(token, 64)
	if err != nil || n >= 1e21 {
		return strings.ReplaceAll(token, "+", "")
	}

	digits := strconv.FormatFloat(n, 'f', -1, 64)
	if !strings.Contains(digits, ".") {
		digits += ".0"
	}
	return digits
}

// message copies a message whose opening bracket has been taken.
func (r *respelling) message(depth int) {
	lacksSpace := len(r.in) > 0 && r.in[0].space == ""
	if lacksSpace || depth > 4*maxProtoDepth {
		r.foreign = true
	}

	r.out.WriteString("{")
	empty := r.out.Len()
	for r.before("}", ">") {
		r.field(depth)
	}

	space := r.take().space
	if depth == 1 && r.out.Len() == empty {
		space = "  " // as writtenValue prints an empty message
	}
	r.out.WriteString(space + "}")
}

// field copies a field of a message, with the separator after it.
func (r *respelling) field(depth int) {
	name := r.take()
	if name.text == "[" {
		var extension strings.Builder
		for r.before("]") {
			extension.WriteString(r.take().text)
		}
		name.text += extension.String() + r.take().text
	}

	label := name.text
	if r.at(0, ":") {
		label += r.take().space + ":"
	} else if r.at(0, "[") {
		label += " :"
	}

	isEmptyList := r.at(0, "[") && r.at(1, "]")
	switch {
	case isEmptyList:
		r.in = r.in[2:]
	case r.atMessagesToRepeat(name.text):
		r.repeat(name.space+label, depth)
	default:
		r.out.WriteString(name.space + label)
		r.value(depth)
	}

	if r.at(0, ",", ";") {
		if separator := r.take(); !isEmptyList {
			r.out.WriteString(separator.space + separator.text)
		}
	}
}

// atMessagesToRepeat reports whether a list of messages follows, which protobufjs cannot parse.
func (r *respelling) atMessagesToRepeat(name string) bool {
	if !r.at(0, "[") || !r.at(1, "{", "<") || len(name) > maxRepeatedName {
		return false
	}
	if name != "params" {
		return true
	}

	// Java would take a single entry of Confluent's params, outside a list, for the whole map.
	end := slices.IndexFunc(r.in, func(t protoToken) bool { return t.text == "}" || t.text == ">" })
	return !r.at(end+1, "]")
}

// repeat copies a list of messages as one field for each.
func (r *respelling) repeat(label string, depth int) {
	r.take()
	for r.before("]") {
		token := r.take()
		if token.text == "," {
			r.out.WriteString(token.space + ",")
			continue
		}
		r.out.WriteString(label + " ")
		r.message(depth + 1)
	}
	r.take()
}
