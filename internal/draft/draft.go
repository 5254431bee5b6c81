package draft

import (
	"errors"
	"fmt"
)

// Number identifies the formats of this build. Raise it with each incompatible change, and run
// "make samples". It never changes after the first release.
const Number = 4

// ErrOther means that data has the formats of another development build.
var ErrOther = errors.New("it was written by a development build with other data formats")

// Check returns ErrOther unless number is Number. Data without a number has the number 0.
func Check(number int) error {
	if number == Number {
		return nil
	}
	return fmt.Errorf("%w (draft %d; this build has draft %d), and only that build can read it", ErrOther, number, Number)
}
