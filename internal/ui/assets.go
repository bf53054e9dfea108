package ui

import (
	"bytes"
	"crypto/sha256"
	"embed"
	"fmt"
	"io/fs"
	"net/http"
	"path"
	"strings"
	"sync"
)

//go:embed assets/*.js assets/*.css assets/*.html assets/*.svg assets/pages
var assets embed.FS

// site returns the index page and the directory in which it looks for the assets.
// That is named after their content, so browsers may cache them indefinitely.
var site = sync.OnceValues(func() (index []byte, directory string) {
	// Reading embedded files cannot fail.
	top, _ := fs.Glob(assets, "assets/*.*")
	pages, _ := fs.Glob(assets, "assets/pages/*")
	hash := sha256.New()
	var preload []byte // saves a round trip for each level of imports
	for _, name := range append(top, pages...) {
		data, _ := assets.ReadFile(name)
		hash.Write(data)
		if path.Ext(name) == ".js" {
			preload = fmt.Appendf(preload, "<link rel=modulepreload href=%q>\n", name)
		}
	}
	directory = fmt.Sprintf("%x/", hash.Sum(nil)[:8])
	index, _ = assets.ReadFile("assets/index.html")
	index = bytes.Replace(index, []byte("<!-- modules -->"), preload, 1)
	return bytes.ReplaceAll(index, []byte("assets/"), []byte(directory)), directory
})

func serveAsset(w http.ResponseWriter, r *http.Request) {
	data, directory := site()
	name, versioned := strings.CutPrefix(r.URL.Path, "/"+directory)
	if r.URL.Path != "/" {
		var err error
		if data, err = assets.ReadFile("assets/" + name); err != nil || !versioned {
			http.NotFound(w, r)
			return
		}
		w.Header().Set("Cache-Control", "max-age=31536000, immutable")
	}
	// Package mime would load the system's tables, and trust them.
	mediaType, ok := map[string]string{".js": "text/javascript", ".css": "text/css", ".svg": "image/svg+xml"}[path.Ext(name)]
	if !ok {
		mediaType = "text/html"
	}
	w.Header().Set("Content-Type", mediaType+"; charset=utf-8")
	_, _ = w.Write(data) // fails only if the browser has gone
}
