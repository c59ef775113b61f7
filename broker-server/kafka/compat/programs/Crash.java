import java.nio.file.Files;
import java.nio.file.Path;

/**
 * Lets a program choose the worst moment for the crash that exactly_once in scenarios.sh asks for.
 */
class Crash {
  static boolean isRequested() {
    return Files.exists(Path.of(System.getenv("WORK"), "crash"));
  }

  /** Ends the process without closing anything. The scenario expects this exit code. */
  static void now() {
    Runtime.getRuntime().halt(99);
  }
}
