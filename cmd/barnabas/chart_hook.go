package main

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"

	"github.com/spf13/cobra"
)

// chartHookCommand does what the chart's Jobs would need a shell for, which the image lacks.
func chartHookCommand() *cobra.Command {
	var installed string
	var fixed []string
	cmd := &cobra.Command{
		Use:   "chart-hook --installed DIRECTORY [--fixed NAME=VALUE]... [-- COMMAND...]",
		Short: "Check an upgrade of the Helm chart; the chart's Jobs run this",
		Long: `Check an upgrade of the Helm chart against the installed revision, and then run
another barnabas command. Without an installed revision it does neither, because
Argo CD also runs the hooks of an upgrade at installation.`,
		RunE: func(cmd *cobra.Command, args []string) error {
			if installed == "" {
				return errors.New("--installed is required")
			}

			_, err := os.Stat(filepath.Join(installed, "voters"))
			if errors.Is(err, fs.ErrNotExist) {
				fmt.Fprintln(cmd.OutOrStdout(), "This is a new installation, so there is nothing to check.")
				return nil
			}
			if err := errors.Join(err, checkFixed(installed, fixed)); err != nil || len(args) == 0 {
				return err
			}

			self, err := os.Executable()
			if err != nil {
				return err
			}
			return syscall.Exec(self, append([]string{"barnabas"}, args...), os.Environ())
		},
	}

	cmd.Flags().StringVar(&installed, "installed", "", "where the installed revision's state ConfigMap is mounted")
	cmd.Flags().StringArrayVar(&fixed, "fixed", nil, "a key of that ConfigMap and the value that it must have; may be repeated")
	return cmd
}

// whyFixed says, by key of the state ConfigMap, why no upgrade may change it.
var whyFixed = map[string]string{
	"voters":   "replicas cannot go between 1 and more, since that changes the number of voters; install another release instead",
	"protocol": "tls.secret, sasl.secret and security cannot change, since a restarted node could not reach the others",
	"storage":  "Kubernetes cannot change storage; resize the PersistentVolumeClaims instead",
}

func checkFixed(installed string, fixed []string) error {
	var errs []error
	for _, pair := range fixed {
		name, wanted, _ := strings.Cut(pair, "=")
		if whyFixed[name] == "" {
			return fmt.Errorf("--fixed %s: expected voters, protocol or storage", pair)
		}
		current, err := os.ReadFile(filepath.Join(installed, name))
		if err == nil && string(current) != wanted {
			err = fmt.Errorf("the upgrade changes %s from %s to %s: %s", name, current, wanted, whyFixed[name])
		}
		errs = append(errs, err)
	}
	return errors.Join(errs...)
}
