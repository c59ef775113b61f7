package io.millrace.broker.log.inspect;

import io.millrace.broker.log.segment.EpochTable;
import io.millrace.broker.log.segment.SegmentFooter;
import io.millrace.broker.log.segment.SegmentHeader;
import io.millrace.broker.log.segment.SegmentName;
import java.nio.file.Path;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * The result of verifying a segment file.
 *
 * @param name the name in the header, or the file's name if the header is unreadable
 * @param header null if unreadable
 * @param footer null if missing or invalid
 * @param nextIndex the index after the last entry that could be located
 * @param nextOffset the offset after that entry
 * @param valid ranges of valid entries, ascending
 * @param corrupt the ranges between them
 * @param epochs the terms of the valid entries
 */
public record SegmentReport(
    Path log,
    long fileBytes,
    SegmentName name,
    @Nullable SegmentHeader header,
    @Nullable SegmentFooter footer,
    long nextIndex,
    long nextOffset,
    List<ValidRange> valid,
    List<CorruptRange> corrupt,
    EpochTable epochs) {}
