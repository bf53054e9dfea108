//go:build !linux

package server

import (
	"errors"

	"barnabas/internal/api"
)

// Elsewhere file bytes are copied: sendfile's interface differs on each system.
const canSendfile = false

type fileSender struct{}

func (*fileSender) init(func(string, func() error)) {}

func (s *sender) sendfile(*api.Insert) error { return errors.ErrUnsupported }

func (s *sender) cork(bool) {}
