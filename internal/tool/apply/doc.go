// Package apply implements apply and export, the commands of package declare.
package apply
