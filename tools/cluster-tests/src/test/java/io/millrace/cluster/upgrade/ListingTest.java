package io.millrace.cluster.upgrade;

import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.util.List;
import java.util.stream.Stream;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** In the tables, a slash separates the features, and a tilde the lines of the changelog. */
class ListingTest {
  @ParameterizedTest
  @CsvSource(
      delimiter = '|',
      textBlock =
          """
          A :: class                  | A :: class/A.b() :: int |
          A :: requires b(); c()      | A :: requires c()       |
          ls .a :: number             | ls .a :: null           |
          A :: class/A.b() :: int     | A :: class              | ## Unreleased~* Removed `A.b()`: call c.
          A.b() :: int                | A.b() :: long           | ## Unreleased~* Replaced `A.b()`: cast it.
          A :: class/A.b()/ls/ls --a  | B                       | ## Unreleased~* Removed `A` and~  `ls`: use B.
          """)
  void allows(String released, String current, String changelog) {
    check(released, current, changelog);
  }

  @ParameterizedTest
  @CsvSource(
      delimiter = '|',
      textBlock =
          """
          A.b() :: int      | A.b() :: long          |
          A :: requires b() | A :: requires b(); c() |
          ls .a :: number   | ls .a :: string        |
          ls --a            | ls                     | ## Unreleased~* Removed `ls --a`:
          ls --a            | ls                     | ## Unreleased~* Removed `ls --b`: use `ls --a`.
          ls --a            | ls                     | ## Unreleased~## 0.1.0~* Removed `ls --a`: omit it.
          ls --a            | ls                     | ## Unreleased~* Replaced `ls`: name a topic.
          ls --all          | ls                     | ## Unreleased~* Removed `ls --a`: omit it.
          """)
  void rejects(String released, String current, String changelog) {
    assertThatThrownBy(() -> check(released, current, changelog))
        .hasMessageContainingAll("CHANGELOG.md", "* Removed `" + Feature.parse(released).name());
  }

  private static void check(String released, String current, String changelog) {
    Listing.check(parse(released), parse(current), String.valueOf(changelog).replace('~', '\n'));
  }

  private static List<Feature> parse(String features) {
    return Stream.of(features.split("/")).map(Feature::parse).toList();
  }
}
