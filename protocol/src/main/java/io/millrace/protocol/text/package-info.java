/** Reads the text files of brokers, clients and commands. */
package io.millrace.protocol.text;
