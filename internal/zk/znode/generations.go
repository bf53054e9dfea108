package znode

import (
	"maps"
	"slices"
	"strconv"
)

// Generations is our own znode. It has a child for each broker that has had records of a
// replicated partition, or has fsynced all of its records.
const Generations = "/brokers/barnabas_generations"

// GenerationsPath is the node with the generations of a broker's log directories.
func GenerationsPath(broker int32) string { return Generations + "/" + strconv.Itoa(int(broker)) }

// EncodeGenerations writes version 1. The keys are absolute paths.
func EncodeGenerations(dirs map[string]int64) []byte {
	dst := []byte(`{"version":1,"log_dirs":{`)
	for i, dir := range slices.Sorted(maps.Keys(dirs)) {
		if i > 0 {
			dst = append(dst, ',')
		}
		dst = appendInt(append(appendString(dst, dir), ':'), dirs[dir])
	}
	return append(dst, "}}"...)
}

// DecodeGenerations reads the data of GenerationsPath.
func DecodeGenerations(data []byte) (map[string]int64, error) {
	p := parse("log directory generations", data)
	dirs := map[string]int64{}
	for key := range p.fields() {
		if string(key) != "log_dirs" {
			p.skip()
			continue
		}
		for key := range p.fields() {
			dir := string(key)
			dirs[dir] = p.int64()
		}
	}
	if p.err != nil {
		return nil, p.err
	}
	return dirs, nil
}

// EncodeListedGeneration is EncodeGenerations for a broker without replicated records. Each directory that
// has reached the generation lists its logs that have had a record.
func EncodeListedGeneration(generation int64) []byte {
	return append(appendInt([]byte(`{"version":1,"log_dirs":{},"listed":`), generation), '}')
}

// DecodeListedGeneration returns 0 if the data of GenerationsPath has no such generation.
func DecodeListedGeneration(data []byte) (generation int64) {
	p := parse("log directory generations", data)
	for key := range p.fields() {
		if string(key) == "listed" {
			generation = p.int64()
		} else {
			p.skip()
		}
	}
	return generation
}
