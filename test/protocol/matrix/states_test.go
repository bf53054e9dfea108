package matrix

import "slices"

// Actions concern the client "a", so a state is named for what has happened to that one.

// stable starts clients one by one, and lets the group settle after each. See add for the specs.
func stable(specs ...string) func(*group) {
	return func(g *group) {
		for _, spec := range specs {
			g.add(spec)
			g.settle()
		}
	}
}

func starts(spec string) func(*group) { return func(g *group) { g.add(spec).step() } }
func steps(name string) func(*group)  { return func(g *group) { g.client(name).step() } }
func stops(name string) func(*group)  { return func(g *group) { g.client(name).stop() } }

func losesResponse(g *group) {
	a := g.client("a")
	h := a.nextHeartbeat()
	h.lost = true
	a.send(h)
}

func hasOffset(g *group) {
	g.commit(8, sender{epoch: -1}, offset{topic: "right", offset: 1, leaderEpoch: -1})
}

func newState(name string, events ...func(*group)) state {
	return state{name, func(g *group) {
		for _, event := range events {
			event(g)
		}
	}}
}

// emptyStates are those without members.
func emptyStates() []state {
	return []state{
		newState("missing"),
		newState("offsets only", hasOffset),
		newState("classic empty", hasOffset, stable("a:eager"), stops("a")),
		newState("consumer empty", hasOffset, stable("a:consumer"), stops("a")),
		newState("streams empty", hasOffset, stable("a:streams"), stops("a")),
		newState("share empty", stable("a:share"), stops("a")),
	}
}

func classicStates() []state {
	return []state{
		newState("classic stable", stable("a:eager", "b:eager")),
		newState("classic static", stable("a:eager:static", "b:eager:static")),
		newState("classic preparing", stable("a:eager"), starts("b:eager")),
		newState("classic completing", starts("a:eager")),
	}
}

// reconciliationStates are those of a consumer group or a streams group.
func reconciliationStates(kind string) []state {
	a, b, c := "a:"+kind, "b:"+kind, "c:"+kind
	return []state{
		newState(kind+" stable", stable(a, b)),
		newState(kind+" behind", stable(a), starts(b)),
		newState(kind+" revoking", stable(a), starts(b), steps("a")),
		newState(kind+" waiting", stable(b), starts(a)),
		newState(kind+" assigning", stable(a, b), stops("b")),
		newState(kind+" grown", stable(a, b), stops("b"), steps("a")),
		newState(kind+" missed a revocation", stable(a), starts(b), losesResponse),
		newState(kind+" missed an epoch", stable(a, b), stops("b"), losesResponse),
		newState(kind+" static", stable(a+":static", b+":static")),
		newState(kind+" away", stable(a+":static", b+":static"), stops("a")),
		newState(kind+" away while revoking", stable(a+":static"), starts(b), steps("a"), stops("a")),
		newState(kind+" full", stable(a+":static", b, c)),
	}
}

// mixedStates are those of a consumer group in which "a" uses the classic protocol.
func mixedStates() []state {
	return []state{
		newState("mixed stable", stable("a:eager", "b:consumer")),
		newState("mixed static", stable("a:eager:static", "b:consumer:static")),
		newState("mixed behind", stable("a:eager"), starts("b:consumer")),
		newState("mixed revoking", stable("a:cooperative"), starts("b:consumer"), steps("a"), steps("a")),
		newState("mixed waiting", stable("b:consumer"), starts("a:cooperative"), steps("a")),
	}
}

// typeStates has each type of group, with and without members.
func typeStates() []state {
	return append(emptyStates(),
		newState("classic alone", stable("a:eager")),
		newState("consumer alone", stable("a:consumer")),
		newState("streams alone", stable("a:streams")),
		newState("share alone", stable("a:share")),
	)
}

func allStates() []state {
	return slices.Concat(typeStates(), classicStates(), mixedStates(), reconciliationStates(consumer), reconciliationStates(streams))
}
