package history

import (
	"slices"
	"time"

	"barnabas/internal/protocol/eventreq"
	"barnabas/internal/protocol/problem"
)

// episode is an event that lasts. It is stored when it becomes visible, as its count grows, and when it ends.
type episode struct {
	entry
	// quiet is how long it lasts without being touched. A problem has none, and ends with the first
	// complete check that lacks it.
	quiet   time.Duration
	visible bool
	stored  int64               // the Count of its last line
	skipped map[int32]lateFetch // of eventreq.Skipped: the last one of each partition
	// isUnowned means that an eventreq.Skipped has a loss that no group's warning reports.
	isUnowned bool
}

type episodeKey struct {
	kind     string
	resource problem.Resource
	detail   string
}

// maxEpisodes returns how many of a kind may last at once. Each kind has its own bound, so that
// those which a client can multiply keep out no other.
func maxEpisodes(kind string) int {
	if kind == eventreq.Skipped {
		return 1000
	}
	return 20_000
}

// touch begins or prolongs an episode. update runs under the lock, and reports whether the episode is worth a line by now.
func (s *Service) touch(kind string, resource problem.Resource, detail string, quiet time.Duration, update func(*episode) bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.touchLocked(episodeKey{kind, resource, detail}, quiet, update)
}

func (s *Service) touchLocked(key episodeKey, quiet time.Duration, update func(*episode) bool) {
	now := s.now()
	e := s.mu.episodes[key]
	if e == nil {
		if s.mu.lasting[key.kind] >= maxEpisodes(key.kind) {
			return
		}
		event := eventreq.Event{Time: now, Node: s.o.ID, Kind: key.kind, Resource: key.resource, Open: true}
		e = &episode{entry: newEntry(event), quiet: quiet}
		s.mu.episodes[key] = e
		s.mu.lasting[key.kind]++
	}
	e.Until = now

	oldText := e.Text
	isWorthALine := update(e)
	// A problem can quote any error, and a client gives the reason for a rebalance. That of a failed login is fixed.
	if e.Text != oldText && key.kind != eventreq.FailedLogins {
		e.Mentions = s.mentionedTopics(e.Text)
	}

	// A line for each growth by half loses little of a count in a crash, and a flood takes few lines.
	if isWorthALine && (!e.visible || e.Count > e.stored*3/2) {
		e.visible, e.stored = true, e.Count
		s.store(e.entry)
	}
}

func (s *Service) mentionedTopics(text string) (topics []string) {
	for _, word := range topicWord().FindAllString(text, -1) {
		for _, name := range topicsOfWord(word) {
			if s.o.Metadata.Topic(name) != nil && !slices.Contains(topics, name) {
				topics = append(topics, name)
			}
		}
	}
	return topics
}

// endEpisodes ends those whose quiet had passed when a check began. Problems end only if that check
// was complete (invariant 4).
func (s *Service) endEpisodes(checked int64, complete bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for key, e := range s.mu.episodes {
		isProblem := e.quiet == 0
		if e.Until+e.quiet.Milliseconds() >= checked || isProblem && !complete {
			continue
		}
		delete(s.mu.episodes, key)
		s.mu.lasting[key.kind]--

		e.Open = false
		if isProblem {
			e.Until = checked
		}
		if e.visible {
			s.store(e.entry)
		}
	}
}

// storeOpenEpisodes stores how far each has come. They stay Open, since a stop does not end them.
func (s *Service) storeOpenEpisodes() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, e := range s.mu.episodes {
		if e.visible {
			s.store(e.entry)
		}
	}
}

// openEpisodes returns the present versions, which are newer than their lines.
func (s *Service) openEpisodes(now int64) (open []entry) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, e := range s.mu.episodes {
		if !e.visible {
			continue
		}
		present := e.entry
		present.Open = false
		present.Ongoing = e.quiet == 0 || now-e.Until < 2*s.interval.Milliseconds()
		open = append(open, present)
	}
	return open
}
