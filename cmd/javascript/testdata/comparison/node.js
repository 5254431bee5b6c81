// The supported Node.js modules. programs/node has cases for their behavior.
import assert from "node:assert";
import asyncHooks from "node:async_hooks";
import buffer from "node:buffer";
import crypto from "node:crypto";
import diagnosticsChannel from "node:diagnostics_channel";
import events from "node:events";
import module from "node:module";
import os from "node:os";
import path from "node:path";
import perfHooks from "node:perf_hooks";
import process from "node:process";
import punycode from "node:punycode";
import querystring from "node:querystring";
import stream from "node:stream";
import streamPromises from "node:stream/promises";
import streamWeb from "node:stream/web";
import stringDecoder from "node:string_decoder";
import timers from "node:timers";
import timersPromises from "node:timers/promises";
import tty from "node:tty";
import url from "node:url";
import util from "node:util";
import utilTypes from "node:util/types";
import { typesOf } from "./members.js";

const modules = {
  assert, async_hooks: asyncHooks, buffer, crypto, diagnostics_channel: diagnosticsChannel, events, module, os, path,
  perf_hooks: perfHooks, process, punycode, querystring, stream, "stream/promises": streamPromises, "stream/web": streamWeb,
  string_decoder: stringDecoder, timers, "timers/promises": timersPromises, tty, url, util, "util/types": utilTypes,
};

export default () => Object.fromEntries(Object.entries(modules).map(([name, exports]) => [`node:${name}`, typesOf(exports)]));
