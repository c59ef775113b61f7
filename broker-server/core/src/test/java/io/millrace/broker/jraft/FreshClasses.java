package io.millrace.broker.jraft;

import java.net.MalformedURLException;
import java.net.URL;
import java.net.URLClassLoader;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;

/** Reloads classes in a new class loader, so that their static initializers run again. */
public final class FreshClasses {

  private FreshClasses() {}

  /**
   * @param first locations to search before the class path
   */
  public static URLClassLoader loader(URL... first) throws MalformedURLException {
    List<URL> classPath = new ArrayList<>(List.of(first));
    for (String entry :
        System.getProperty("java.class.path").split(System.getProperty("path.separator"))) {
      classPath.add(Path.of(entry).toUri().toURL());
    }
    return new URLClassLoader(classPath.toArray(URL[]::new), ClassLoader.getPlatformClassLoader());
  }
}
