// Command typecheck type-checks the packages and tests of modules for another operating system:
//
//	typecheck GOOS DIRECTORY...
//
// It reads only source, whereas go vet first compiles every dependency for that system. It is in this
// module so that the library's users do not depend on golang.org/x/tools.
package main

import (
	"errors"
	"fmt"
	"log"
	"os"
	"slices"
	"strings"

	"golang.org/x/tools/go/packages"
)

func main() {
	log.SetFlags(0)
	if len(os.Args) < 3 {
		log.Fatal("usage: typecheck GOOS DIRECTORY...")
	}
	for _, dir := range os.Args[2:] {
		if err := check(os.Args[1], dir); err != nil {
			log.Fatalf("the type check with GOOS=%s failed:\n%v", os.Args[1], err)
		}
	}
}

func check(system, dir string) error {
	roots, err := packages.Load(&packages.Config{
		// With NeedDeps and NeedSyntax, the dependencies are also loaded from source.
		Mode:  packages.NeedTypes | packages.NeedSyntax | packages.NeedImports | packages.NeedDeps,
		Dir:   dir,
		Env:   append(os.Environ(), "GOOS="+system, "CGO_ENABLED=0"),
		Tests: true,
	}, "./...")
	if err != nil {
		return err
	}
	if len(roots) == 0 {
		return fmt.Errorf("%s has no packages", dir)
	}
	var problems []string
	for p := range packages.Postorder(roots) {
		for _, e := range p.Errors {
			problems = append(problems, e.Error())
		}
	}
	if len(problems) == 0 {
		return nil
	}
	slices.Sort(problems) // a package is checked with and without its tests
	return errors.New(strings.Join(slices.Compact(problems), "\n"))
}
