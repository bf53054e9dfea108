// Package howto has the daily tasks of developers and operators, and finds them by a word.
// "barnabas help WORD", the errors for an unknown command or action, and the manual's list
// "How do I" all come from its table. It has no state and starts no goroutine.
//
// Invariants:
//
//  1. A command line has placeholders in capitals for all names. One that deletes or alters something
//     has a placeholder for its cluster too, so that pasting it destroys nothing.
//  2. Each word of a task finds it, so at most MostInHelp tasks may share a word.
package howto
