package main

import (
	"archive/tar"
	"archive/zip"
	"compress/gzip"
	"errors"
	"io"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
)

// contents maps names in an archive to files: built files are beside the README, and pages keep
// their folders.
func contents(base string, built, pages []string) map[string]string {
	files := map[string]string{}
	for _, file := range built {
		files[path.Join(base, filepath.Base(file))] = file
	}
	for _, page := range pages {
		files[path.Join(base, filepath.ToSlash(page))] = page
	}
	return files
}

// writeTar writes built files and pages into the folder base of a compressed tar archive.
func writeTar(name, base string, built, pages []string) error {
	return create(name, func(w io.Writer) error {
		zipped := gzip.NewWriter(w)
		archive := tar.NewWriter(zipped)
		files := contents(base, built, pages)
		for _, name := range slices.Sorted(maps.Keys(files)) {
			err := add(files[name], func(info os.FileInfo) (io.Writer, error) {
				h, err := tar.FileInfoHeader(info, "")
				if err != nil {
					return nil, err
				}
				h.Name = name
				// The archive must not depend on the account that built it.
				h.Uid = 0
				h.Gid = 0
				h.Uname = ""
				h.Gname = ""
				return archive, archive.WriteHeader(h)
			})
			if err != nil {
				return err
			}
		}
		return errors.Join(archive.Close(), zipped.Close())
	})
}

// writeZip is writeTar for Windows.
func writeZip(name, base string, built, pages []string) error {
	return create(name, func(w io.Writer) error {
		archive := zip.NewWriter(w)
		files := contents(base, built, pages)
		for _, name := range slices.Sorted(maps.Keys(files)) {
			err := add(files[name], func(info os.FileInfo) (io.Writer, error) {
				h, err := zip.FileInfoHeader(info)
				if err != nil {
					return nil, err
				}
				h.Name = name
				h.Method = zip.Deflate
				return archive.CreateHeader(h)
			})
			if err != nil {
				return err
			}
		}
		return archive.Close()
	})
}

func create(name string, write func(io.Writer) error) error {
	f, err := os.Create(filepath.Clean(name))
	if err != nil {
		return err
	}
	return errors.Join(write(f), f.Close())
}

// add copies a file to where entry says.
func add(file string, entry func(os.FileInfo) (io.Writer, error)) error {
	f, err := os.Open(file)
	if err != nil {
		return err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return err
	}
	w, err := entry(info)
	if err != nil {
		return err
	}
	_, err = io.Copy(w, f)
	return err
}
