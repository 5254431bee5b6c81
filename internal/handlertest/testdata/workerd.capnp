using Workerd = import "/workerd/workerd.capnp";

const config :Workerd.Config = (
  services = [(name = "main", worker = .main), (name = "disk", disk = (writable = true))],
  sockets = [(name = "http", address = "127.0.0.1:0", http = (), service = "main")],
);

const main :Workerd.Worker = (
  modules = [
    (name = "worker.js", esModule = embed "worker.js"),
    (name = "interpreter.js", esModule = embed "interpreter.js"),
  ],
  compatibilityDate = "2026-12-01",
  durableObjectNamespaces = [(className = "Interpreter", uniqueKey = "interpreter", enableSql = true)],
  durableObjectStorage = (localDisk = "disk"),
  bindings = [(name = "Interpreter", durableObjectNamespace = "Interpreter")],
);
