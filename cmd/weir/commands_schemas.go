package main

import (
	"context"
	"errors"

	"github.com/spf13/cobra"

	"weir/cmd/weir/commands"
)

// exitIncompatible lets a script distinguish an incompatible schema from a failed check.
const exitIncompatible = exitCode(2)

type schemasFlags struct {
	shortFlags
	registry commands.Schemas
}

func (f *schemasFlags) run(command func(context.Context, *commands.Subjects) error) error {
	f.findRegistry(&f.registry)
	err := interruptible(func(ctx context.Context) error {
		s, err := commands.OpenSubjects(ctx, f.options(), f.streams(), f.registry)
		if err != nil {
			return err
		}
		return command(ctx, s)
	})
	if errors.Is(err, commands.ErrIncompatible) {
		return exitIncompatible
	}
	return err
}

func schemasCommand(p process) *cobra.Command {
	f := &schemasFlags{shortFlags: shortFlags{process: p}}
	var version string
	c := &cobra.Command{
		Use:   "schemas [subject]",
		Short: "List, show, check and register schemas",
		Long: `List the subjects of a schema registry, or print a subject's schema. The registry is that of
--schema-registry, WEIR_SCHEMA_REGISTRY_URL, or schema.registry.url in the --command-config file, or
else the one that the broker serves.`,
		Example: `  weir schemas
  weir schemas --schema-registry http://registry:8081
  weir schemas orders-value --version 2
  weir schemas check orders-value order.avsc
  weir schemas register orders-value order.proto --reference money.proto=money`,
		Args: nameOrCommand, PreRunE: rejectEmpty, ValidArgsFunction: cobra.NoFileCompletions,
		RunE: func(_ *cobra.Command, args []string) error {
			return f.run(func(ctx context.Context, s *commands.Subjects) error { return s.Show(ctx, args, version) })
		},
	}
	f.add(c)
	c.PersistentFlags().Var(filled{&f.registry.URLs}, "schema-registry", "the `URL` of the schema registry")
	c.Flags().Var(filled{&version}, "version", "print this `version` instead of the latest")
	c.AddCommand(
		f.fileCommand("register", "Register a file as a version of a subject", (*commands.Subjects).Register),
		f.fileCommand("check", "Check a file's compatibility with a subject", (*commands.Subjects).Check))
	return c
}

func (f *schemasFlags) fileCommand(
	name, short string, command func(*commands.Subjects, context.Context, commands.NewSchema) error,
) *cobra.Command {
	var n commands.NewSchema
	c := &cobra.Command{
		Use: name + " subject file", Short: short, Args: cobra.ExactArgs(2), PreRunE: rejectEmpty,
		Long: short + ".\n\nThe exit code is 2 if the schema is incompatible, and 1 after any other failure.",
		RunE: func(_ *cobra.Command, args []string) error {
			n.Subject, n.File = args[0], args[1]
			return f.run(func(ctx context.Context, s *commands.Subjects) error { return command(s, ctx, n) })
		},
	}
	c.Flags().Var(filled{&n.Type}, "type", "the schema's `type`: avro, protobuf or json; by default, derived from the "+
		"extension .avsc, .proto or .json")
	c.Flags().StringArrayVar(&n.References, "reference", nil, "an import or type that another subject defines, as "+
		"`name=subject` or name=subject@version; can be repeated")
	return c
}
