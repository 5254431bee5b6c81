package main

import "context"

const goRowStore = "/objects/GoRowStore/%d/"

func setUpSQL(ctx context.Context, s *session) error {
	node, err := s.startNode(ctx, nil)
	if err != nil {
		return err
	}
	workers, err := s.startWorkers(ctx, nil)
	if err != nil {
		return err
	}
	objects := s.scaled(httpClients)
	for i, t := range append([]target{{"Go", node, "/objects/Go"}}, workers...) {
		path, methods := t.root+"RowStore/%d/", []string{"insert", "select"}
		if i == 0 {
			methods = append(methods, "put", "get")
		}
		if err := callEach(ctx, t.servers, path+"create", 0, objects); err != nil {
			return err
		}
		for _, method := range methods {
			s.add(t.servers, requests(method+", "+t.name, t.servers, objects, httpInterval, path+method, objects))
		}
	}
	return nil
}
