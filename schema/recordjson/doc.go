// Package recordjson is the one parser of records in JSON: the output of weir consume --json and
// kcat -J, and the files that people write. weir produce, the console's import and fixtures use it.
//
// Splitter in split.go finds the objects in a file. Parse in record.go converts one to a Record.
// line.go has the fields of all formats, which reader.go and headers.go fill from the tokens of tokens.go.
// exports.go has what is particular to other tools.
package recordjson
