package wire

// TierTag is an empty tagged field of the ApiVersions response to another broker: tiered storage is enabled.
const TierTag = ExtensionTag + 150

// ProducersTag is a tagged field on a tiered partition of ListOffsets. Empty, in a follower's request
// for the earliest offset, it asks for the producer snapshot at that offset, which the response has.
const ProducersTag = ExtensionTag + 151
