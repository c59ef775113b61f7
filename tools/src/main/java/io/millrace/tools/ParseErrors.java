package io.millrace.tools;

import java.util.Arrays;
import java.util.List;
import java.util.Locale;
import java.util.stream.Collectors;
import picocli.CommandLine;
import picocli.CommandLine.MissingParameterException;
import picocli.CommandLine.Model.ArgSpec;
import picocli.CommandLine.Model.OptionSpec;
import picocli.CommandLine.MutuallyExclusiveArgsException;
import picocli.CommandLine.OverwrittenOptionException;
import picocli.CommandLine.ParameterException;
import picocli.CommandLine.UnmatchedArgumentException;

/**
 * What is wrong with a command line, in one line that names the value, the option or parameter and
 * what is meant. Pure: made from picocli's exceptions, whose own texts name positions and Java
 * types.
 */
public final class ParseErrors {
  private static final int MOST_CHARS = 80;
  private static final String INVALID = "Invalid value for ";
  private static final String NO_VALUE = "Missing required parameter for option";
  private static final String VALUE_IS_OPTION = "Expected parameter for option";

  private ParseErrors() {}

  public static String line(ParameterException failure) {
    if (failure instanceof UnmatchedArgumentException unmatched) {
      return unmatched(unmatched);
    }
    if (failure instanceof MissingParameterException missing) {
      return missing(missing);
    }
    if (failure instanceof MutuallyExclusiveArgsException) {
      return text(failure)
          .replaceFirst(" are mutually exclusive.*", " exclude each other; give one");
    }
    if (failure instanceof OverwrittenOptionException twice) {
      return label(twice.getOverwritten()) + " is given more than once; give it once";
    }
    if (failure.getArgSpec() != null) {
      return invalid(failure, failure.getArgSpec());
    }
    return text(failure);
  }

  private static String unmatched(UnmatchedArgumentException failure) {
    CommandLine command = failure.getCommandLine();
    String name = command.getCommandSpec().qualifiedName();
    String first = failure.getUnmatched().isEmpty() ? "" : failure.getUnmatched().get(0);
    List<String> suggestions = failure.getSuggestions();
    String meant = suggestions.isEmpty() ? "" : "; did you mean " + suggestions.get(0) + "?";
    if (first.startsWith("-")) {
      return shown(first) + " is no option of " + name + meant;
    }
    if (!command.getSubcommands().isEmpty()) {
      return shown(first)
          + " is no command of "
          + name
          + (meant.isEmpty()
              ? "; its commands: " + String.join(", ", command.getSubcommands().keySet())
              : meant);
    }
    return shown(first)
        + " is one argument too many for "
        + name
        + "; what holds blanks is put in quotes";
  }

  private static String missing(MissingParameterException failure) {
    String text = text(failure);
    List<ArgSpec> missing = failure.getMissing();
    if (missing.isEmpty() || text.contains("specify one of these")) {
      // Of a group; the text ends with its options.
      int list = text.indexOf(": ");
      return "one of these is missing: " + (list < 0 ? text : text.substring(list + 2));
    }
    if (text.startsWith(NO_VALUE) || text.startsWith(VALUE_IS_OPTION)) {
      ArgSpec option = missing.get(0);
      return label(option) + " lacks its value, " + option.paramLabel();
    }
    return missing.stream().map(ParseErrors::wanted).collect(Collectors.joining(", "))
        + (missing.size() == 1 ? " is missing" + meaning(missing.get(0)) : " are missing");
  }

  private static String wanted(ArgSpec arg) {
    return arg.isOption() ? label(arg) + " " + arg.paramLabel() : arg.paramLabel();
  }

  private static String meaning(ArgSpec arg) {
    String[] description = arg.description();
    return description.length == 0 ? "" : ": " + description[0].replace("%%", "%");
  }

  private static String invalid(ParameterException failure, ArgSpec arg) {
    if (arg.typeInfo() != null && arg.typeInfo().isEnum()) {
      String names =
          Arrays.stream(arg.typeInfo().getType().getEnumConstants())
              .map(each -> each.toString().toLowerCase(Locale.ROOT))
              .collect(Collectors.joining(", "));
      return label(arg) + " " + shown(failure.getValue()) + " is not one of " + names;
    }
    String text = text(failure);
    int colon = text.startsWith(INVALID) ? text.indexOf(": ") : -1;
    return colon < 0
        ? text
        : label(arg)
            + " "
            + text.substring(colon + 2).replace(" is not a boolean", " is not true or false");
  }

  private static String label(ArgSpec arg) {
    return arg instanceof OptionSpec option ? option.longestName() : arg.paramLabel();
  }

  private static String text(ParameterException failure) {
    String text = failure.getMessage() == null ? "" : failure.getMessage();
    return text.startsWith("Error: ") ? text.substring("Error: ".length()) : text;
  }

  /** In quotes, in one line, and not without end. */
  static String shown(String value) {
    String text = String.valueOf(value).replaceAll("\\p{Cntrl}", "?");
    return "'" + (text.length() > MOST_CHARS ? text.substring(0, MOST_CHARS) + "..." : text) + "'";
  }
}
