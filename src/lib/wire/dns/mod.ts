/**
 * DNS messages for a stub resolver (RFC 1035, EDNS0 of RFC 6891). This code reads a query's question, builds answers
 * from that query, and checks whether an upstream's answer belongs to a question. It is pure and knows no names.
 */
export * from "./address-answer.ts";
export * from "./alias.ts";
export * from "./codec.ts";
export * from "./edns.ts";
export * from "./presentation.ts";
export * from "./question.ts";
export * from "./resolved-addresses.ts";
export * from "./stream.ts";
