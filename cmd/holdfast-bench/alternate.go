package main

import "fmt"

type incrementWorkload struct {
	name string
	path func(client, request int) string
}

func incrementWorkloads(clients int) []incrementWorkload {
	return []incrementWorkload{{fmt.Sprintf("%d objects", manyObjects), manyIncrements(clients)}, {"1 object", oneIncrement}}
}

// alternateLoads runs two loads in alternating order. It returns a row with the medians of their rates
// and of the ratios within each round.
func alternateLoads(rounds int, holdfast, other func() (loadResult, error)) (resultRow, error) {
	loads := [2]func() (loadResult, error){holdfast, other}
	var rates [2][]float64
	var ratios []float64
	for round := range rounds + 1 { // the first round warms up
		var pair [2]float64
		for _, i := range [2]int{round % 2, 1 - round%2} {
			result, err := loads[i]()
			if err != nil {
				return resultRow{}, err
			}
			pair[i] = result.rate
		}
		if round > 0 {
			rates[0], rates[1], ratios = append(rates[0], pair[0]), append(rates[1], pair[1]), append(ratios, pair[0]/pair[1])
		}
	}
	return resultRow{
		holdfast: fmt.Sprintf("%.0f", median(rates[0])), other: fmt.Sprintf("%.0f", median(rates[1])), ratio: roundedDown(median(ratios)),
	}, nil
}
