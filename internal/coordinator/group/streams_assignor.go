package group

import (
	"cmp"
	"math"
	"slices"
)

// stickyAssignor is the name of the only assignor of streams groups.
const stickyAssignor = "sticky"

// thread is a member of a streams group as the assignor sees it.
type thread struct {
	id, processID string
	had           assignment // in the previous target
	reported      []reportedState

	load    // counts its tasks
	process *assignedProcess
	tasks   assignmentBuilder
}

// reportedState is a task whose state a member has on its disk.
type reportedState struct {
	task   owned // in the active role
	offset int64
}

// stateCopy is a copy of a task's state.
type stateCopy struct {
	thread *thread
	offset int64 // the sum of its changelog offsets, or upToDate
}

// upToDate is the offset of a copy that was in the previous target. What a member merely has on
// its disk may be old.
const upToDate = math.MaxInt64

// isBetter prefers the copy with less to restore, and then the smaller load.
func (c stateCopy) isBetter(other stateCopy) bool {
	switch {
	case c.offset != other.offset:
		return c.offset > other.offset
	case c.thread.process != other.thread.process:
		return c.thread.process.isBelow(&other.thread.process.load)
	}
	return c.thread.isBelow(&other.thread.load)
}

// assignedProcess is the threads that have one process id.
type assignedProcess struct {
	load     // counts the tasks of its threads
	threads  loadHeap[*thread]
	stateful int // how many of its active tasks have state
}

// assignedTask is a task while its owners are chosen.
type assignedTask struct {
	owned    // in the active role
	stateful bool

	wasActive *thread
	copies    []stateCopy
	holders   []*assignedProcess // so far, the active one first
}

// taskAssignor computes one target (StickyTaskAssignor). The numbers of the members' active tasks
// differ by at most one, and no process has more than its threads' share, rounded up. Within that,
// a task stays where it is, or else goes where its state is, or else to the process with the least load.
type taskAssignor struct {
	threads   []*thread
	processes loadHeap[*assignedProcess]
}

// assignTasks fills in the threads' tasks. There is at least one thread. A stateful task gets
// standbys in other processes, as far as there are any.
func assignTasks(threads []*thread, tasks []*assignedTask, standbys int) {
	a := newTaskAssignor(threads)
	findPreviousOwners(threads, tasks)
	a.assignActive(tasks)
	stateful := slices.DeleteFunc(slices.Clone(tasks), func(t *assignedTask) bool { return !t.stateful })
	a.assignStandbys(stateful, min(standbys, len(a.processes)-1), len(tasks))
}

func newTaskAssignor(threads []*thread) *taskAssignor {
	a := &taskAssignor{threads: threads}
	byID := map[string]*assignedProcess{}
	for i, t := range threads {
		p := byID[t.processID]
		if p == nil {
			p = &assignedProcess{capacity: 1, rank: i}
			byID[t.processID] = p
			a.processes.insert(p)
		}
		t.load = load{capacity: 1, rank: i}
		t.process = p
		p.threads.insert(t)
		p.capacity = len(p.threads) // all counts are 0, so the order stays
	}
	return a
}

func findPreviousOwners(threads []*thread, tasks []*assignedTask) {
	byID := make(map[owned]*assignedTask, len(tasks))
	for _, task := range tasks {
		byID[task.owned] = task
	}
	for _, t := range threads {
		t.had.each(func(id owned) {
			task := byID[inRole(id, activeRole)]
			if task == nil {
				return
			}
			task.copies = append(task.copies, stateCopy{t, upToDate})
			if roleOf(id.topic) == activeRole {
				task.wasActive = t
			}
		})
		for _, state := range t.reported {
			if task := byID[state.task]; task != nil {
				task.copies = append(task.copies, stateCopy{t, state.offset})
			}
		}
	}
}

func (a *taskAssignor) give(task *assignedTask, to *thread, r role) {
	to.tasks.add(inRole(task.owned, r))
	to.process.threads.add(to, 1)
	a.processes.add(to.process, 1)
	task.holders = append(task.holders, to.process)
	if task.stateful && r == activeRole {
		to.process.stateful++
	}
}

// quota divides tasks evenly: each thread may have base, and spare of them one more.
type quota struct {
	base, spare int
	// shares has what is left of each process's part of the spare tasks, rounded up.
	shares map[*assignedProcess]int
}

func (a *taskAssignor) quota(tasks int) *quota {
	n := len(a.threads)
	q := &quota{base: tasks / n, spare: tasks % n, shares: make(map[*assignedProcess]int, len(a.processes))}
	for _, p := range a.processes {
		q.shares[p] = (q.spare*len(p.threads) + n - 1) / n
	}
	return q
}

// hasRoom reports whether a thread may have another task.
func (q *quota) hasRoom(t *thread) bool {
	if t.count == q.base {
		return q.spare > 0 && q.shares[t.process] > 0
	}
	return t.count < q.base
}

// take counts a task that a thread is about to get.
func (q *quota) take(t *thread) {
	if t.count == q.base {
		q.spare--
		q.shares[t.process]--
	}
}

// giveWhereStateIs gives a task to the process with the best copy of its state, among those that have room.
func (a *taskAssignor) giveWhereStateIs(task *assignedTask, r role, q *quota) bool {
	var best stateCopy
	for _, c := range task.copies {
		if !q.hasRoom(c.thread) {
			c.thread = c.thread.process.threads[0] // they share a state directory
		}
		if !q.hasRoom(c.thread) || slices.Contains(task.holders, c.thread.process) {
			continue
		}
		if best.thread == nil || c.isBetter(best) {
			best = c
		}
	}
	if best.thread == nil {
		return false
	}
	q.take(best.thread)
	a.give(task, best.thread, r)
	return true
}

// assignActive takes the tasks in the order of their subtopologies.
func (a *taskAssignor) assignActive(tasks []*assignedTask) {
	q := a.quota(len(tasks))
	// In this order, a thread that has too many tasks keeps some of each subtopology.
	byPartition := slices.Clone(tasks)
	slices.SortStableFunc(byPartition, func(x, y *assignedTask) int { return cmp.Compare(x.index, y.index) })
	for _, task := range byPartition {
		if task.wasActive != nil && q.hasRoom(task.wasActive) {
			q.take(task.wasActive)
			a.give(task, task.wasActive, activeRole)
		}
	}
	for _, task := range byPartition {
		if task.stateful && len(task.holders) == 0 {
			a.giveWhereStateIs(task, activeRole, q)
		}
	}
	// The tasks with state are the heavy ones, so they are spread by their own count.
	a.spread(tasks, true, q)
	a.spread(tasks, false, q)
}

// spread gives the remaining active tasks of one kind to the processes with the least load.
func (a *taskAssignor) spread(tasks []*assignedTask, stateful bool, q *quota) {
	// A process's own load has its position in a.processes, so this heap has copies.
	type candidate struct {
		load
		process *assignedProcess
	}
	var candidates loadHeap[*candidate]
	for _, p := range a.processes {
		c := &candidate{p.load, p}
		if stateful {
			c.count = p.stateful
		}
		candidates.insert(c)
	}
	for _, task := range tasks {
		if task.stateful != stateful || len(task.holders) > 0 {
			continue
		}
		// One remains, because the shares add up to at least the spare tasks.
		for !q.hasRoom(candidates[0].process.threads[0]) {
			candidates.removeLeast()
		}
		to := candidates[0].process.threads[0]
		q.take(to)
		a.give(task, to, activeRole)
		candidates.add(candidates[0], 1)
	}
}

func (a *taskAssignor) assignStandbys(tasks []*assignedTask, standbys, active int) {
	q := a.quota(active + standbys*len(tasks))
	for _, task := range tasks {
		for len(task.holders) <= standbys && a.giveWhereStateIs(task, standbyRole, q) {
		}
	}
	for _, task := range tasks {
		for len(task.holders) <= standbys {
			a.give(task, a.leastWithout(task).threads[0], standbyRole)
		}
	}
}

// leastWithout returns the process with the least load among those that do not hold a task.
func (a *taskAssignor) leastWithout(task *assignedTask) *assignedProcess {
	var skipped []*assignedProcess
	for slices.Contains(task.holders, a.processes[0]) {
		skipped = append(skipped, a.processes.removeLeast())
	}
	least := a.processes[0]
	for _, p := range skipped {
		a.processes.insert(p)
	}
	return least
}
