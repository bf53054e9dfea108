package adminreq

// WhyCommand returns what one broker knows about a topic, as sentences.
const WhyCommand = "why"
