package schema

import (
	"slices"
	"strconv"
	"strings"
	"text/scanner"
)

// Clients parse a registry's text with parsers that accept less than protoc: Java uses Square's
// Wire, and JavaScript protobufjs. This file spells options so that all three
// read them (invariant 5):
//
//	- 90              -90
//	1e+06             1000000.0
//	0X1F, -Infinity   0x1F, -inf
//	(a).b.(c)         (a).b .(c)
//	[ a . b ]         [a.b]
//	a < b : 1 >       a { b : 1 }
//	a [ 1 ]           a : [ 1 ]
//	a : [ { } , { } ] a : { } , a : { }
//	a : [ ]           nothing
//
// It works on the printed text, so that a registry need not parse what it has stored.

// maxRepeatedName bounds the length of a name that is repeated for each message of a list.
const maxRepeatedName = 100

// RepairProtobuf returns a stored text in the spelling that every client parses. It changes only
// a text that has the layout in which this package prints, and so no other registry's.
func RepairProtobuf(text string) string {
	if !strings.Contains(text, "= { ") && !strings.Contains(text, "e+") && !strings.Contains(text, ".(") {
		return text
	}

	r := respell(text)
	if r.foreign {
		return text
	}
	return r.out.String() + "\n"
}

func respell(text string) *respelling {
	r := &respelling{foreign: !strings.HasSuffix(text, "\n")}
	r.scan(text)

	for len(r.in) > 0 && !r.foreign {
		if r.at(1, ")") {
			r.inMeta = r.at(0, "file_meta", "message_meta", "field_meta", "enum_meta", "enum_value_meta")
		}
		token := r.copy()
		if token == "=" {
			r.value(0)
		}

		// Wire would take the dot for a part of the name before it.
		if token != ")" && r.at(0, ".") && r.at(1, "(") {
			r.in[0].space = " "
		}

		sharesLine := len(r.in) > 0 && !strings.HasPrefix(r.in[0].space, "\n")
		if token == ";" && sharesLine {
			r.foreign = true
		}
	}
	return r
}

// protoToken is a token with the white space before it.
type protoToken struct{ space, text string }

// respelling is the state of one call to RepairProtobuf.
type respelling struct {
	in      []protoToken
	out     strings.Builder
	foreign bool // the text has something that the printer never writes

	bracketed bool // a value names an extension or expands an Any
	inMeta    bool // the current option is one of confluent/meta.proto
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
		number := r.take().text
		if strings.EqualFold(number, "infinity") {
			number = "inf"
		}
		r.out.WriteString("-" + portableNumber(number))
	default:
		r.out.WriteString(portableNumber(token.text))
		for len(r.in) > 0 && isQuoted(token.text) && isQuoted(r.in[0].text) {
			r.copy()
		}
	}
}

func isQuoted(token string) bool {
	return strings.HasPrefix(token, `"`) || strings.HasPrefix(token, "'")
}

// portableNumber avoids 0X, which protobufjs rejects, and a plus sign, at which Wire's number ends.
func portableNumber(token string) string {
	if digits, isHex := strings.CutPrefix(token, "0X"); isHex {
		return "0x" + digits
	}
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
		r.bracketed = true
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
	isMessageList := r.at(0, "[") && r.at(1, "{", "<")
	switch {
	case isEmptyList:
		r.in = r.in[2:]
	case isMessageList && len(name.text) <= maxRepeatedName:
		isParams := r.inMeta && depth == 1 && name.text == "params"
		r.repeat(name.space+label, depth, isParams)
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

// repeat copies a list of messages, which protobufjs cannot parse, as one field for each.
func (r *respelling) repeat(label string, depth int, isParams bool) {
	r.take()
	start := r.out.Len()
	count := 0
	for r.before("]") {
		token := r.take()
		if token.text == "," {
			r.out.WriteString(token.space + ",")
			continue
		}
		r.out.WriteString(label + " ")
		r.message(depth + 1)
		count++
	}
	end := r.take()

	// Java needs Confluent's params as a list, which Wire makes only of a field that occurs twice.
	// They are a map, so a second copy of an entry changes nothing.
	if isParams && count == 1 {
		r.out.WriteString(end.space + "," + r.out.String()[start:])
	}
}
