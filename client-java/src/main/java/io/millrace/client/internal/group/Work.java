package io.millrace.client.internal.group;

import io.millrace.protocol.message.MemberNote;
import java.util.List;

/** How records reach the application: by a handler, or by poll. All under the consumer's lock. */
interface Work {

  void deliver(List<Task> tasks);

  /** Takes back what the application has not seen yet. */
  List<Task> withdraw(Owned owned);

  /** Some of what waits may go on by now. */
  void lookAgain();

  /** What keeps the member from going on, for people. */
  List<MemberNote> notes();
}
