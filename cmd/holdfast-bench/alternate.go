package main

import (
	"fmt"
	"math"
	"slices"
)

type incrementWorkload struct {
	name string
	path func(client, request int) string
}

func incrementWorkloads(clients int) []incrementWorkload {
	return []incrementWorkload{{fmt.Sprintf("%d objects", manyObjects), manyIncrements(clients)}, {"1 object", oneIncrement}}
}

// alternateLoads runs two loads in alternating order. It returns a row with the medians of their rates
// and of the ratios within each round, and the confidence interval of the latter.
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
	ratio := roundedDown(median(ratios))
	if low, high, ok := medianInterval(ratios); ok {
		ratio += fmt.Sprintf(" (%s to %s)", roundedDown(low), roundedUp(high))
	}
	return resultRow{holdfast: fmt.Sprintf("%.0f", median(rates[0])), other: fmt.Sprintf("%.0f", median(rates[1])), ratio: ratio}, nil
}

// medianInterval returns a 95% confidence interval for the median of independent values. It reports
// false if there are too few of them.
func medianInterval(values []float64) (low, high float64, ok bool) {
	// The number of values below the median has a binomial distribution.
	n, rank := len(values), 0
	for term, below := math.Exp2(-float64(n)), 0.0; below+term <= 0.025 && rank < n/2; rank++ {
		below += term
		term *= float64(n-rank) / float64(rank+1)
	}
	if rank == 0 {
		return 0, 0, false
	}
	sorted := slices.Sorted(slices.Values(values))
	return sorted[rank-1], sorted[n-rank], true
}
