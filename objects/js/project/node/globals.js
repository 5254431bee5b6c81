// The globals of the nodejs_compat flag. This module runs before the project's code.
import process from "node:process";

globalThis.global ??= globalThis;
globalThis.process ??= process;
