package io.millrace.client.internal.group;

import java.util.concurrent.atomic.LongAdder;

/** What {@link io.millrace.client.consumer.ConsumerStats} shows. Threads: any. */
final class Counters {
  final LongAdder handled = new LongAdder();
  final LongAdder failed = new LongAdder();
  final LongAdder retriedInPlace = new LongAdder();
  final LongAdder toRetryTopics = new LongAdder();
  final LongAdder deadLetters = new LongAdder();
  final LongAdder dropped = new LongAdder();
  final LongAdder lostBeforeClaim = new LongAdder();
  final LongAdder staleResults = new LongAdder();
  final LongAdder commits = new LongAdder();
}
