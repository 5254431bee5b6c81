# Serves index.js with workerd. The benchmark sets the address and the path of the disk on the command line.
using Workerd = import "/workerd/workerd.capnp";

const config :Workerd.Config = (
  services = [(name = "main", worker = .main), (name = "disk", disk = (writable = true))],
  sockets = [(name = "http", address = "127.0.0.1:0", http = (), service = "main")],
);

const main :Workerd.Worker = (
  modules = [(name = "index.js", esModule = embed "index.js")],
  compatibilityDate = "2026-12-01",
  durableObjectStorage = (localDisk = "disk"),
  durableObjectNamespaces = [
    (className = "Counter", uniqueKey = "counter", preventEviction = true),
    (className = "ChatRoom", uniqueKey = "chatroom"),
    (className = "Words", uniqueKey = "words"),
    (className = "RowStore", uniqueKey = "rows", enableSql = true, preventEviction = true),
  ],
  bindings = [
    (name = "Counter", durableObjectNamespace = "Counter"),
    (name = "ChatRoom", durableObjectNamespace = "ChatRoom"),
    (name = "Words", durableObjectNamespace = "Words"),
    (name = "RowStore", durableObjectNamespace = "RowStore"),
  ],
);
