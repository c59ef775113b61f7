/**
 * A broker's data directory: its layout, identity and lock, and how the last run ended.
 *
 * <p>Start with {@link io.millrace.broker.datadir.DataDirectory}. {@code DataLayout} names the
 * files, and {@code ChecksummedProperties} is the format of the small text files.
 */
package io.millrace.broker.datadir;
