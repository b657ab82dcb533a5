# Generates barnabas.v1 from proto/, and builds the programs.
cmake_minimum_required(VERSION 3.16)
project(barnabas_examples CXX)
set(CMAKE_CXX_STANDARD 17)
set(PROTO "${CMAKE_CURRENT_SOURCE_DIR}/../../../proto" CACHE PATH "The clone's folder proto")

find_package(Protobuf REQUIRED)
find_package(gRPC CONFIG REQUIRED)

foreach(name error record streams_group log_service group_service)
  list(APPEND files barnabas/v1/${name}.proto)
  list(APPEND sources barnabas/v1/${name}.pb.cc barnabas/v1/${name}.grpc.pb.cc)
endforeach()
add_custom_command(OUTPUT ${sources} COMMAND protobuf::protoc -I "${PROTO}" --cpp_out=. --grpc_out=.
  --plugin=protoc-gen-grpc=$<TARGET_FILE:gRPC::grpc_cpp_plugin> ${files})

add_library(barnabas ${sources})
target_include_directories(barnabas PUBLIC ${CMAKE_CURRENT_BINARY_DIR})
target_link_libraries(barnabas gRPC::grpc++ protobuf::libprotobuf)
foreach(program quickstart group)
  add_executable(${program} ${program}.cpp)
  target_link_libraries(${program} barnabas)
endforeach()
