.PHONY: run
run: ## start a node on 127.0.0.1:8080 with its data in ./holdfast-data
	go run .

.PHONY: cluster
cluster: ## start three nodes on 127.0.0.1:8080, :8180 and :8280 with their data in ./holdfast-cluster
	go build -o bin/newmodule .
	bash local-cluster bin/newmodule ./holdfast-cluster 3

.PHONY: test
test: ## run the tests
	go test ./...

.PHONY: image
image: ## build the container image that values.yaml refers to
	docker build -t newmodule:devel .
