package main

import (
	"archive/tar"
	"archive/zip"
	"compress/gzip"
	"errors"
	"io"
	"os"
	"path/filepath"
	"slices"
	"testing"
)

// An archive has the program and the pages to which its README links, in their folders.
func TestArchives(t *testing.T) {
	dir := t.TempDir()
	t.Chdir(dir)
	for name, text := range map[string]string{
		"README.md":  "[a](docs/a.md#section), [b](https://example.com/b), [c](LICENSE)\n",
		"docs/a.md":  "[d](../deploy), [README](../README.md), ![e](e.png)\n",
		"docs/e.png": "", "docs/other.md": "", "deploy/f/g.yaml": "", "LICENSE": "",
		"build/weir": "", "build/LICENSES.txt": "",
	} {
		if err := os.MkdirAll(filepath.Dir(name), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	pages, err := linkedFiles("README.md")
	if err != nil {
		t.Fatal(err)
	}
	want := []string{"x/LICENSE", "x/LICENSES.txt", "x/README.md", "x/deploy/f/g.yaml", "x/docs/a.md", "x/docs/e.png", "x/weir"}
	built := []string{filepath.Join(dir, "build", "weir"), filepath.Join(dir, "build", "LICENSES.txt")}
	if err := writeTar("x.tar.gz", "x", built, pages); err != nil {
		t.Fatal(err)
	}
	if got := namesInTar(t, "x.tar.gz"); !slices.Equal(got, want) {
		t.Errorf("the tar archive has %q, want %q", got, want)
	}
	if err := writeZip("x.zip", "x", built, pages); err != nil {
		t.Fatal(err)
	}
	if got := namesInZip(t, "x.zip"); !slices.Equal(got, want) {
		t.Errorf("the zip archive has %q, want %q", got, want)
	}
	if err := os.Remove("docs/e.png"); err != nil {
		t.Fatal(err)
	}
	if _, err := linkedFiles("README.md"); err == nil {
		t.Error("a link to a file that does not exist is no error")
	}
}

func namesInZip(t *testing.T, file string) []string {
	t.Helper()
	archive, err := zip.OpenReader(file)
	if err != nil {
		t.Fatal(err)
	}
	defer archive.Close()
	var names []string
	for _, f := range archive.File {
		names = append(names, f.Name)
	}
	slices.Sort(names)
	return names
}

func namesInTar(t *testing.T, file string) []string {
	t.Helper()
	f, err := os.Open(file)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	unzipped, err := gzip.NewReader(f)
	if err != nil {
		t.Fatal(err)
	}
	var names []string
	for archive := tar.NewReader(unzipped); ; {
		h, err := archive.Next()
		if errors.Is(err, io.EOF) {
			slices.Sort(names)
			return names
		}
		if err != nil {
			t.Fatal(err)
		}
		names = append(names, h.Name)
	}
}
