package bucket

import (
	"context"
	"io"
	"iter"
	"strings"
)

// Sub returns the part of a store below a prefix.
func Sub(s Store, prefix string) Store { return sub{s, prefix} }

type sub struct {
	parent Store
	prefix string
}

func (s sub) Put(ctx context.Context, key string, body io.ReaderAt, size int64, c Condition) (string, error) {
	return s.parent.Put(ctx, s.prefix+key, body, size, c)
}

func (s sub) Get(ctx context.Context, key string, offset, length int64) (io.ReadCloser, string, error) {
	return s.parent.Get(ctx, s.prefix+key, offset, length)
}

func (s sub) Stat(ctx context.Context, key string) (Object, error) {
	object, err := s.parent.Stat(ctx, s.prefix+key)
	object.Key = key
	return object, err
}

func (s sub) Delete(ctx context.Context, key string) error { return s.parent.Delete(ctx, s.prefix+key) }

func (s sub) List(ctx context.Context, prefix string) iter.Seq2[Object, error] {
	return func(yield func(Object, error) bool) {
		for object, err := range s.parent.List(ctx, s.prefix+prefix) {
			object.Key = strings.TrimPrefix(object.Key, s.prefix)
			if !yield(object, err) {
				return
			}
		}
	}
}

func (s sub) Children(ctx context.Context, prefix string) ([]string, error) {
	return s.parent.Children(ctx, s.prefix+prefix)
}
