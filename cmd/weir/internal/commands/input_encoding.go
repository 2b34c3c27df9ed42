package commands

import (
	"bufio"
	"bytes"
	"io"

	"weir/internal/text/textfile"
)

// inputSize is the buffer for the input of Produce.
const inputSize = 256 << 10

// readLines returns a buffered input. PowerShell 5 writes files in UTF-16, which would end each
// line in the middle of a character, so isWide reports such an input and readLines decodes it.
func readLines(in io.Reader) (lines *bufio.Reader, isWide bool) {
	input := bufio.NewReaderSize(in, inputSize)
	if first, _ := input.Peek(1); string(first) != "\xff" {
		return input, false
	}
	begin, _ := input.Peek(inputSize)
	if !isWideText(begin) {
		return input, false
	}
	return bufio.NewReaderSize(textfile.NewBodyReader(input), inputSize), true
}

// isWideText reports whether a text is UTF-16 with a byte-order mark. A line that only begins like
// this, such as the value of a record, ends with a single byte.
func isWideText(begin []byte) bool {
	end := bytes.IndexByte(begin, '\n')
	return bytes.HasPrefix(begin, []byte("\xff\xfe")) && end > 0 && end%2 == 0 &&
		bytes.HasPrefix(begin[end:], []byte("\n\x00"))
}
