// Package adminreq has the names, requests and responses of the commands that the broker's core
// serves (see package command). Clients import it in place of the packages with the handlers.
//
// A command's definition stays beside its name, because command.Call reads the versions of the
// request's fields from it.
package adminreq
