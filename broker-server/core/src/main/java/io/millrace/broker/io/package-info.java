/**
 * File access for the whole broker.
 *
 * <p>Start with {@link io.millrace.broker.io.Disk}. All storage goes through this interface, so
 * tests can replace {@code LocalDisk} with a disk that loses, tears and corrupts writes. {@code
 * AtomicFile} replaces small files safely, {@code FileCache} bounds open files, {@code DiskSpace}
 * tracks free space, and {@code Throttler} limits background reads.
 */
package io.millrace.broker.io;
