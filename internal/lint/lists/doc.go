// Package lists holds no code, only tests that compare hand-kept lists with the tree: the files and texts
// that lint rules and mutations name, the files in package comments, and the architecture's table of
// packages. A rule whose file was renamed would otherwise check nothing.
//
// The tests read each list from its source text, so they need neither its build tags nor its package's
// imports. That makes them cheap enough for "make test", which leaves out the rest of internal/lint.
package lists
