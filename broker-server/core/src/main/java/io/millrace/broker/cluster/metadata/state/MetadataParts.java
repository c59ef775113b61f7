package io.millrace.broker.cluster.metadata.state;

import com.google.protobuf.ByteString;
import com.google.protobuf.Descriptors.Descriptor;
import com.google.protobuf.Descriptors.FieldDescriptor;
import com.google.protobuf.InvalidProtocolBufferException;
import com.google.protobuf.Message;
import com.google.protobuf.UnknownFieldSet;
import io.millrace.broker.cluster.message.MetadataCommand;
import io.millrace.broker.cluster.message.MetadataImage;
import io.millrace.broker.cluster.message.MetadataResult;
import java.util.ArrayList;
import java.util.List;
import java.util.NoSuchElementException;
import java.util.Optional;
import java.util.Set;
import java.util.function.Function;

/** The {@link MetadataPart}s of all installed modules. Immutable. */
public record MetadataParts(List<MetadataPart> all) {

  private static final int FIRST_FIELD = 30;

  static final MetadataParts NONE = new MetadataParts(List.of());

  /** The stored metadata has a field that neither the core nor an installed module knows. */
  public static final class UnknownFieldException extends IllegalArgumentException {
    private static final long serialVersionUID = 1L;

    public final int field;

    public UnknownFieldException(int field) {
      super(
          "metadata field "
              + field
              + " comes from a newer broker or a missing module; upgrade this broker or add the module");
      this.field = field;
    }
  }

  /**
   * Returns a module's part.
   *
   * @throws NoSuchElementException if the module is not installed
   */
  public <P extends MetadataPart> P get(Class<P> type) {
    for (MetadataPart part : all) {
      if (type.isInstance(part)) {
        return type.cast(part);
      }
    }
    throw new NoSuchElementException(type.getName() + " is not installed");
  }

  /** Returns the group with this name, if a module manages one. */
  public Optional<MetadataPart.Group> group(String name) {
    return all.stream().flatMap(part -> part.group(name).stream()).findFirst();
  }

  /** See {@link MetadataPart#checkNewTopic}. */
  public void checkNewTopic(String name) {
    all.forEach(part -> part.checkNewTopic(name));
  }

  /** Returns whether a command that is not the core's belongs to an installed module. */
  public boolean knows(MetadataCommand command) {
    Set<Integer> fields = command.getUnknownFields().asMap().keySet();
    return fields.size() == 1 && hasField(MetadataPart::commandType, fields.iterator().next());
  }

  private boolean hasField(Function<MetadataPart, Descriptor> type, int field) {
    return all.stream().anyMatch(part -> type.apply(part).findFieldByNumber(field) != null);
  }

  /** Throws {@link UnknownFieldException} unless {@link #knows} is true. */
  public void requireKnown(MetadataCommand command) {
    if (!knows(command)) {
      Set<Integer> fields = command.getUnknownFields().asMap().keySet();
      throw new UnknownFieldException(fields.stream().findFirst().orElse(0));
    }
  }

  /** Two parts with one field number would each take the other's commands for their own. */
  MetadataParts with(MetadataPart added) {
    for (Descriptor type : List.of(added.commandType(), imageType(added))) {
      for (FieldDescriptor field : type.getFields()) {
        int number = field.getNumber();
        if (number < FIRST_FIELD
            || hasField(MetadataPart::commandType, number)
            || hasField(MetadataParts::imageType, number)) {
          throw new IllegalArgumentException(
              "%s has the field number %s, which is taken; choose an unused one from %s up"
                  .formatted(field.getFullName(), number, FIRST_FIELD));
        }
      }
    }
    List<MetadataPart> parts = new ArrayList<>(all);
    parts.add(added);
    return new MetadataParts(List.copyOf(parts));
  }

  private static Descriptor imageType(MetadataPart part) {
    return part.toImage().getDescriptorForType();
  }

  public MetadataParts apply(
      MetadataCommand command, MetadataState next, MetadataResult.Builder result) {
    return new MetadataParts(all.stream().map(part -> part.apply(command, next, result)).toList());
  }

  void addTo(MetadataImage.Builder image) {
    all.forEach(part -> image.mergeUnknownFields(asFields(part.toImage())));
  }

  /** Returns a module's message in the form in which the core's messages carry it. */
  public static UnknownFieldSet asFields(Message message) {
    try {
      return UnknownFieldSet.parseFrom(message.toByteString());
    } catch (InvalidProtocolBufferException e) {
      throw new AssertionError("protobuf cannot parse its own output", e);
    }
  }

  MetadataParts restore(MetadataImage image) throws InvalidProtocolBufferException {
    UnknownFieldSet fields = image.getUnknownFields();
    for (int field : fields.asMap().keySet()) {
      // A lower field is the core's own, from a later release. That release must allow skipping it.
      if (field >= FIRST_FIELD && !hasField(MetadataParts::imageType, field)) {
        throw new UnknownFieldException(field);
      }
    }
    ByteString bytes = fields.toByteString();
    List<MetadataPart> parts = new ArrayList<>();
    for (MetadataPart part : all) {
      parts.add(part.restore(bytes));
    }
    return new MetadataParts(List.copyOf(parts));
  }
}
