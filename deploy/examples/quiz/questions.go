package main

// Question is a multiple-choice question with one correct answer.
type Question struct {
	Text    string
	Choices []string
	Right   int // index in Choices
}

func questions() []Question {
	return []Question{
		{"How many legs does a spider have?", []string{"six", "eight", "ten"}, 1},
		{"Which planet is the largest?", []string{"Jupiter", "Saturn", "Neptune"}, 0},
		{"What is the capital of Australia?", []string{"Sydney", "Melbourne", "Canberra"}, 2},
		{"Which metal is liquid at room temperature?", []string{"mercury", "lead", "tin"}, 0},
		{"In which year did people first walk on the Moon?", []string{"1959", "1969", "1979"}, 1},
		{"Who wrote the first published computer program?", []string{"Grace Hopper", "Alan Turing", "Ada Lovelace"}, 2},
		{"How many strings does a violin have?", []string{"four", "five", "six"}, 0},
		{"Which ocean is the deepest?", []string{"the Atlantic", "the Pacific", "the Indian"}, 1},
		{"What is 7 × 8?", []string{"54", "56", "64"}, 1},
		{"Which animal is the fastest on land?", []string{"the lion", "the horse", "the cheetah"}, 2},
	}
}
