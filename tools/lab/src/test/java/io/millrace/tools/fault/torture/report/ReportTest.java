package io.millrace.tools.fault.torture.report;

import static org.assertj.core.api.Assertions.assertThat;

import io.millrace.common.ErrorCode;
import io.millrace.common.MillraceException;
import io.millrace.tools.fault.torture.cluster.Fault;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class ReportTest {

  @Test
  void showsViolationsOutcomesAndUnfinishedFaults(@TempDir Path directory) throws Exception {
    var history = new History();
    history.call("produce", "a", () -> CompletableFuture.completedFuture(1));
    history.faultStarted(Fault.KILL, 2);
    for (ErrorCode code : List.of(ErrorCode.NOT_LEADER, ErrorCode.OUTCOME_UNKNOWN)) {
      history.call(
          "produce",
          "b",
          () -> CompletableFuture.failedFuture(new MillraceException(code, "two\nlines")));
    }

    Report report = history.report(List.of("LOST: <script>"));
    report.writeHtml(directory.resolve("page"), "title");
    report.writeHistory(directory.resolve("history"));

    assertThat(Files.readString(directory.resolve("page")))
        .contains("VIOLATED", "LOST: &lt;script>", ">kill 2<", "<td>produce<td>3<td>1<td>1<td>1<")
        .doesNotContain("<script", "src=", "href=");
    assertThat(Files.readAllLines(directory.resolve("history")))
        .map(line -> line.split("\t")[2])
        .containsExactly("OK", "OK", "FAIL", "UNKNOWN");
  }
}
