package why

import "barnabas/internal/protocol/command"

// reader is who gets the reasons. One that is confined to its team learns no path, no text of an error,
// and no name of a client or of a group that it may not describe.
type reader struct{ command.Caller }

// detail returns a part of a sentence that is only for operators, or "".
func (r reader) detail(text string) string {
	if r.Confined {
		return ""
	}
	return text
}

// either returns the text for operators, or that for a team.
func (r reader) either(forOperators, forTeam string) string {
	if r.Confined {
		return forTeam
	}
	return forOperators
}

func (r reader) shareGroup(name string) string {
	if r.Confined && !r.MayDescribe(command.Group, name) {
		return "a share group outside the team"
	}
	return "share group " + name
}
