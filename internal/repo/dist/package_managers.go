package main

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"text/template"
)

// managed are the templates of the files with which package managers install a release.
var managed = []string{"deploy/homebrew/weir.rb", "deploy/scoop/weir.json"}

// writeManaged writes these files beside the archives that they name. It leaves out those whose
// archives were not built, and all if the archives have no address.
func (r *release) writeManaged() error {
	for _, file := range managed {
		if r.home == "" {
			progress("no %s, because it needs the repository's address in HOMEPAGE", filepath.Base(file))
			continue
		}
		t, err := template.ParseFiles(file)
		if err != nil {
			return err
		}
		name := filepath.Join(r.out, filepath.Base(file))
		err = create(name, func(w io.Writer) error { return t.Execute(w, r) })
		if errors.Is(err, fs.ErrNotExist) {
			progress("no %s, because it needs the archives of more platforms", filepath.Base(file))
			err = os.Remove(name)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// The exported methods of release are for the templates, which specify an archive by the end of its
// name, such as darwin-arm64.tar.gz.

func (r *release) Version() string { return r.version }

// Home is the address of the repository.
func (r *release) Home() string { return r.home }

// Folder returns the folder in the archive of a platform.
func (r *release) Folder(platform string) string { return folderOf(r.version, platform) }

// URL returns where GitHub, Gitea and Forgejo offer an archive of a release.
func (r *release) URL(end string) string {
	return fmt.Sprintf("%s/releases/download/v%s/%s", r.home, r.version, r.Folder(end))
}

// Sum returns the checksum of an archive.
func (r *release) Sum(end string) (string, error) {
	sum, err := sum(filepath.Join(r.out, r.Folder(end)))
	return fmt.Sprintf("%x", sum), err
}
