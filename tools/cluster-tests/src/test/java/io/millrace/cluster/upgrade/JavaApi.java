package io.millrace.cluster.upgrade;

import static java.util.stream.Collectors.joining;

import com.sun.source.util.JavacTask;
import java.io.File;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import javax.lang.model.element.Element;
import javax.lang.model.element.ElementKind;
import javax.lang.model.element.ExecutableElement;
import javax.lang.model.element.Modifier;
import javax.lang.model.element.Parameterizable;
import javax.lang.model.element.TypeElement;
import javax.lang.model.element.VariableElement;
import javax.lang.model.type.DeclaredType;
import javax.lang.model.type.ExecutableType;
import javax.lang.model.type.TypeMirror;
import javax.lang.model.util.ElementFilter;
import javax.lang.model.util.Elements;
import javax.lang.model.util.Types;
import javax.tools.ToolProvider;

/**
 * Lists the public Java API as an application's compiler sees it. An inherited member is listed
 * with each class that has it, so it may move to another supertype.
 */
final class JavaApi {
  private static final Pattern PUBLIC_PACKAGE =
      Pattern.compile("io\\.millrace\\.(client|common|embedded|jdbc|spring)(?!\\.internal).*");

  /** Applications call these interfaces but do not implement them, so they may gain methods. */
  private static final Pattern ONLY_CALLED =
      Pattern.compile(
          "\\w*(Admin|Consumer|Member|Producer|Subscription)"
              + "|QueueRecord|Reader|SubscriptionControl|Transaction");

  private final Elements elements;
  private final Types types;
  private final List<Feature> features = new ArrayList<>();

  private JavaApi(List<Path> directories) {
    String classPath =
        Stream.concat(directories.stream(), Stream.of(System.getProperty("java.class.path")))
            .map(Object::toString)
            .collect(joining(File.pathSeparator));
    var compiler = ToolProvider.getSystemJavaCompiler();
    var task =
        (JavacTask) compiler.getTask(null, null, null, List.of("-cp", classPath), null, null);
    elements = task.getElements();
    types = task.getTypes();
  }

  /** Lists the API in these directories of class files. */
  static List<Feature> of(List<Path> directories) throws IOException {
    var api = new JavaApi(directories);
    for (Path directory : directories) {
      try (Stream<Path> files = Files.walk(directory)) {
        files
            .filter(file -> file.toString().matches(".*[\\\\/]\\w+\\.class"))
            .map(file -> directory.relativize(file).toString().replace(File.separatorChar, '.'))
            .filter(PUBLIC_PACKAGE.asMatchPredicate())
            .forEach(name -> api.addType(api.elements.getTypeElement(name.replace(".class", ""))));
      }
    }
    return api.features;
  }

  private void addType(TypeElement type) {
    if (!isVisible(type)) {
      return;
    }
    String name = withoutPackages(type.toString());
    add(name, (type.getKind().isClass() ? "class " : "interface ") + type + typeParameters(type));
    addSupertypes(name, type.asType());
    var required = new ArrayList<String>();
    for (Element member : elements.getAllMembers(type)) {
      if (member instanceof TypeElement
          || !isVisible(member)
          || !isOurs(member.getEnclosingElement())) {
        continue;
      }
      TypeMirror signature = types.asMemberOf((DeclaredType) type.asType(), member);
      if (member instanceof ExecutableElement method) {
        String call = parameters(method, (ExecutableType) signature);
        boolean isConstructor = method.getKind() == ElementKind.CONSTRUCTOR;
        add(
            name + (isConstructor ? "" : "." + method.getSimpleName()) + call,
            modifiers(method) + describe(method, (ExecutableType) signature));
        if (method.getModifiers().contains(Modifier.ABSTRACT) && method.getDefaultValue() == null) {
          required.add(method.getSimpleName() + call);
        }
      } else {
        Object constant = ((VariableElement) member).getConstantValue();
        add(
            name + "." + member.getSimpleName(),
            modifiers(member)
                + withoutPackages(signature)
                + (constant == null ? "" : " = " + constant));
      }
    }
    if (canBeExtended(type) && !ONLY_CALLED.matcher(name).matches()) {
      features.add(Feature.requiring(name, required));
    }
    ElementFilter.typesIn(type.getEnclosedElements()).forEach(this::addType);
  }

  /** A {@code catch} clause or a {@code try} with resources depends on the supertypes. */
  private void addSupertypes(String name, TypeMirror type) {
    for (TypeMirror parent : types.directSupertypes(type)) {
      String text = withoutPackages(parent);
      if (isVisible(types.asElement(parent)) && !text.matches("Object|Constable|Serializable")) {
        add(name, "is " + text);
      }
      addSupertypes(name, parent);
    }
  }

  private static boolean canBeExtended(TypeElement type) {
    return !type.getModifiers().contains(Modifier.FINAL)
        && !type.getModifiers().contains(Modifier.SEALED)
        && (type.getKind().isInterface()
            || ElementFilter.constructorsIn(type.getEnclosedElements()).stream()
                .anyMatch(JavaApi::isVisible));
  }

  /** Returns the short form that names an overload, such as {@code (String, List)}. */
  private String parameters(ExecutableElement method, ExecutableType signature) {
    String list =
        signature.getParameterTypes().stream()
            .map(parameter -> withoutPackages(types.erasure(parameter)))
            .collect(joining(", ", "(", ")"));
    return method.isVarArgs() ? list.replace("[])", "...)") : list;
  }

  private static String describe(ExecutableElement method, ExecutableType signature) {
    return withoutPackages(
        typeParameters(method)
            + "(%s) -> %s".formatted(signature.getParameterTypes(), signature.getReturnType())
            + (signature.getThrownTypes().isEmpty() ? "" : " throws " + signature.getThrownTypes())
            + (method.getDefaultValue() == null ? "" : " default " + method.getDefaultValue()));
  }

  private static String typeParameters(Parameterizable element) {
    return element.getTypeParameters().isEmpty()
        ? ""
        : element.getTypeParameters().stream()
            .map(each -> each + withoutPackages(" extends " + each.getBounds()))
            .map(each -> each.replace(" extends Object", ""))
            .collect(joining(",", "<", ">"));
  }

  private static String modifiers(Element member) {
    return (member.getModifiers().contains(Modifier.PROTECTED) ? "protected " : "")
        + (member.getModifiers().contains(Modifier.STATIC) ? "static " : "");
  }

  private static boolean isVisible(Element element) {
    return element.getModifiers().contains(Modifier.PUBLIC)
        || element.getModifiers().contains(Modifier.PROTECTED);
  }

  private static boolean isOurs(Element type) {
    return type.toString().startsWith("io.millrace.");
  }

  /** Also drops type annotations, which only newer compilers read from class files. */
  private static String withoutPackages(Object text) {
    return text.toString().replaceAll("@[\\w.]+ ", "").replaceAll("\\b([a-z][a-z0-9]*\\.)+", "");
  }

  private void add(String name, String detail) {
    features.add(new Feature(name, detail));
  }
}
