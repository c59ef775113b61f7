package io.millrace.cluster.upgrade;

import static java.util.stream.Collectors.groupingBy;
import static java.util.stream.Collectors.joining;
import static org.assertj.core.api.Assertions.fail;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.regex.MatchResult;
import java.util.regex.Pattern;

/**
 * A file that lists the {@link Feature}s of the last release. A build must still have each of them,
 * unless the changelog gives the upgrade step. Only a release rewrites the files, by running the
 * tests with {@code -Dmillrace.write.released=true}.
 */
final class Listing {
  static final Path ROOT = Path.of("../..");

  private static final Path DIRECTORY = Path.of("src/test/resources/released-names");
  private static final Pattern UNRELEASED = Pattern.compile("(?ms)^## Unreleased$.*?(?=^## |\\z)");
  private static final Pattern STEP =
      Pattern.compile("(?m)^\\* (?:Removed|Replaced) ((?:`[^`]+`(?:,|\\s|and)*)+):\\s+\\S");
  private static final Pattern QUOTED = Pattern.compile("`([^`]+)`");

  private Listing() {}

  /** Fails if the current features break a program that relies on those in the named listing. */
  static void check(String listing, Collection<Feature> current) throws IOException {
    Path file = DIRECTORY.resolve(listing + ".txt");
    if (Boolean.getBoolean("millrace.write.released")) {
      Files.write(file, current.stream().map(Feature::toString).sorted().distinct().toList());
    }
    List<Feature> released = Files.readAllLines(file).stream().map(Feature::parse).toList();
    check(released, current, Files.readString(ROOT.resolve("CHANGELOG.md")));
  }

  static void check(List<Feature> released, Collection<Feature> current, String changelog) {
    Map<String, List<Feature>> byName = current.stream().collect(groupingBy(Feature::name));
    // A name that is gone stands for its parts too: a class for its methods, a command for its
    // options. One that still exists does not, or it would accept their later removal.
    List<String> accepted = acceptedNames(changelog);
    List<String> gone = accepted.stream().filter(name -> !byName.containsKey(name)).toList();
    List<Feature> broken =
        released.stream()
            .filter(
                old -> byName.getOrDefault(old.name(), List.of()).stream().noneMatch(old::isKeptBy))
            .filter(old -> !accepted.contains(old.name()))
            .filter(old -> gone.stream().noneMatch(name -> isPartOf(old.name(), name)))
            .toList();
    if (!broken.isEmpty()) {
      fail(
          """
          This build breaks programs that were written for the last release:

          %s

          Bring these back. If users gain from the break, accept it instead with one line for each
          name, under "## Unreleased" in CHANGELOG.md. Do not edit the files in released-names.

            * Removed `%s`: what users must do.
          """
              .formatted(
                  broken.stream().map(old -> describe(old, byName)).collect(joining("\n")),
                  broken.get(0).name()));
    }
  }

  private static List<String> acceptedNames(String changelog) {
    return UNRELEASED
        .matcher(changelog)
        .results()
        .map(MatchResult::group)
        .flatMap(section -> STEP.matcher(section).results())
        .flatMap(step -> QUOTED.matcher(step.group(1)).results())
        .map(name -> name.group(1).replaceAll("\\s+", " "))
        .toList();
  }

  private static boolean isPartOf(String name, String whole) {
    return name.startsWith(whole) && " .([{=".indexOf(name.charAt(whole.length())) >= 0;
  }

  private static String describe(Feature old, Map<String, List<Feature>> byName) {
    List<Feature> now = byName.get(old.name());
    return now == null
        ? "  `%s` is gone".formatted(old.name())
        : "  `%s` was [%s], and is now %s"
            .formatted(old.name(), old.detail(), now.stream().map(Feature::detail).toList());
  }
}
