module shop {
  requires io.millrace.client;
  requires tools.jackson.databind;

  exports shop;
}
